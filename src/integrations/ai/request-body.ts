/**
 * Passes the `body` of a request on to the requests that continue its answer. A body may hold a
 * secret of its author, so `saveBodyLate` keeps it out of the store unless a continuation needs it.
 */
import type { UIMessage } from 'ai'
import { type ChatRequest, isToolPart } from '../ai-client/index.ts'
import type { StoredChat } from './chat-api.ts'
import type { Chats, RunInput } from './chats.ts'
import type { EarlyEnd } from './open-answer.ts'

type BodyFields = Pick<StoredChat, 'body' | 'bodyInRun'>

interface BodyOrigin {
  readonly input: RunInput
  readonly request: ChatRequest
  readonly runId: string
  readonly userId: string
  readonly isSavedLate: boolean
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

  /** A stored chat may have the field of an earlier run, and only that of the latest counts. */
  async inheritedFrom({ body, bodyInRun, runId }: StoredChat): Promise<unknown> {
    const { request, userId } = this.#origin
    const counts = (field: NonNullable<typeof bodyInRun>) =>
      field.userId === userId && field.runId === runId && field.answerId === request.after
    if (body && counts(body)) return body.value
    return bodyInRun && counts(bodyInRun) ? this.#chats.bodyOf(bodyInRun.runId) : undefined
  }

  /** Returns what is saved with the question. An inherited body is not in the input of this run. */
  async fieldsAtStart(before: StoredChat, answerId: string): Promise<BodyFields> {
    const { isSavedLate, request, runId, userId } = this.#origin
    if (isSavedLate && request.body !== undefined) return { bodyInRun: { userId, runId, answerId } }
    const value = this.isInherited ? await this.inheritedFrom(before) : request.body
    return value === undefined ? {} : { body: { value, userId, runId, answerId } }
  }

  /**
   * Returns what is saved with the answer, which is the last message of this chat. The page may
   * continue an unfinished answer long after the queue has dropped its run.
   */
  fieldsAtEnd({ body, messages }: StoredChat, end: EarlyEnd | undefined): BodyFields {
    const { input, request, runId, userId } = this.#origin
    if (end === undefined && !endsWithCall(messages)) return {}
    if (request.body === undefined || body?.runId === runId) return body ? { body } : {}
    const answerId = messages.at(-1)?.id ?? input.answerId
    return { body: { value: request.body, userId, runId, answerId } }
  }
}

export function withoutBody({ body: _, bodyInRun: __, ...chat }: StoredChat): StoredChat {
  return chat
}

function endsWithCall(messages: readonly UIMessage[]): boolean {
  const parts = messages.at(-1)?.parts ?? []
  return parts.findLastIndex(isToolPart) > parts.findLastIndex(({ type }) => type === 'step-start')
}
