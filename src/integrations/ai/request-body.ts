/**
 * Passes the `body` of a request on to the requests that continue its answer. A body may hold a
 * secret of its author, so it stays out of the application's store unless a continuation needs it.
 */
import type { UIMessage } from 'ai'
import { RUN_INPUT_KEPT } from '../../jobs/wire/index.ts'
import { type ChatRequest, isToolPart } from '../ai-client/index.ts'
import type { StoredChat } from './chat-api.ts'
import type { Chats, RunInput } from './chats.ts'

type BodyFields = Pick<StoredChat, 'body' | 'bodyInRun'>

interface BodyOrigin {
  readonly input: RunInput
  readonly request: ChatRequest
  readonly runId: string
  readonly userId: string
}

export class RequestBody {
  readonly #chats: Chats
  readonly #origin: BodyOrigin

  constructor(chats: Chats, origin: BodyOrigin) {
    this.#chats = chats
    this.#origin = origin
  }

  /** `useChat` sends no `body` with an approval, but the answer must go on as it has begun. */
  get isInherited(): boolean {
    const { body, messages, replaces } = this.#origin.request
    return body === undefined && messages?.length === 0 && !replaces
  }

  /**
   * Earlier releases copy the fields that they do not know through their own runs, so a field
   * counts only if the latest run has stored it.
   */
  async inheritedFrom({ body, bodyInRun, runId }: StoredChat): Promise<unknown> {
    const { request, userId } = this.#origin
    const counts = (field: NonNullable<typeof bodyInRun>) =>
      field.userId === userId && field.runId === runId && field.answerId === request.after
    if (body && counts(body)) return body.value
    return bodyInRun && counts(bodyInRun) ? this.#chats.bodyOf(bodyInRun.runId) : undefined
  }

  /** Returns what is saved with the question. An inherited body is not in the input of this run. */
  async fieldsAtStart(before: StoredChat, answerId: string): Promise<BodyFields> {
    const { request, runId, userId } = this.#origin
    if (request.body !== undefined) return { bodyInRun: { userId, runId, answerId } }
    const value = this.isInherited ? await this.inheritedFrom(before) : undefined
    return value === undefined ? {} : { body: { value, userId, runId, answerId } }
  }

  /** Returns what is saved with the answer, which is the last message of this chat. */
  fieldsAtEnd(
    { body, messages }: StoredChat,
    { hasEndedEarly, hasTimedOut }: Readonly<Record<'hasEndedEarly' | 'hasTimedOut', boolean>>,
  ): BodyFields {
    const { input, request, runId, userId } = this.#origin
    const waitsForPage = endsWithCall(messages)
    if (!waitsForPage && !hasEndedEarly) return {}
    if (request.body === undefined) return body === undefined ? {} : { body }
    const owner = { userId, runId, answerId: messages.at(-1)?.id ?? input.answerId }
    // After a time limit the run completes, and then keeps only the beginning of its input.
    const losesInput = hasTimedOut && JSON.stringify(input).length >= RUN_INPUT_KEPT
    return waitsForPage || losesInput
      ? { body: { value: request.body, ...owner } }
      : { bodyInRun: owner }
  }
}

export function withoutBody({ body: _, bodyInRun: __, ...chat }: StoredChat): StoredChat {
  return chat
}

function endsWithCall(messages: readonly UIMessage[]): boolean {
  const parts = messages.at(-1)?.parts ?? []
  return parts.findLastIndex(isToolPart) > parts.findLastIndex(({ type }) => type === 'step-start')
}
