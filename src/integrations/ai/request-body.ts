/**
 * Passes the `body` of a request on to the requests that continue its answer. A body may hold a
 * secret of its author, so it stays in its run, where it is encrypted, pruned and erased. The
 * application's store only says which run that is.
 */
import type { UIMessage } from 'ai'
import type { RpcError } from '../../core/wire/index.ts'
import { type ChatRequest, isToolPart } from '../ai-client/index.ts'
import type { StoredChat } from './chat-api.ts'
import { refusal } from './chat-request.ts'
import type { Chats, KeptBody } from './chats.ts'
import type { EarlyEnd } from './open-answer.ts'

type BodyFields = Pick<StoredChat, 'body' | 'bodyInRun'>

/** A body is kept as the result of a step, which has at most 250,000 characters. */
const KEPT_CHARACTERS_MAX = 200_000

interface BodyOrigin {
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
   * Returns the body with which the stored answer has begun.
   * @throws {RpcError} If no run has it any more.
   */
  async inheritedFrom(chat: StoredChat): Promise<unknown> {
    const fields = this.#fieldsOfAnswer(chat)
    const holder = holderOf(fields)
    if (holder === undefined) return fields.body?.value
    const kept = await this.#chats.bodyOf(holder)
    if (kept !== undefined) return kept.body
    throw lostBody()
  }

  /** Returns whether this request would inherit a body that no run has any more. */
  async isLost(chat: StoredChat): Promise<boolean> {
    const holder = this.isInherited ? holderOf(this.#fieldsOfAnswer(chat)) : undefined
    return holder !== undefined && (await this.#chats.bodyOf(holder)) === undefined
  }

  /** Returns what is saved with the question. */
  fieldsAtStart(before: StoredChat, answerId: string): BodyFields {
    const { request, runId, userId } = this.#origin
    const own = { userId, runId, answerId }
    if (!this.isInherited) return request.body === undefined ? {} : { bodyInRun: own }
    const fields = this.#fieldsOfAnswer(before)
    const heldBy = holderOf(fields)
    if (heldBy !== undefined) return { bodyInRun: { ...own, heldBy } }
    return fields.body ? { body: { ...own, value: fields.body.value } } : {}
  }

  /** Returns what is saved with the answer, which is the last message of this chat. */
  fieldsAtEnd({ body, bodyInRun, messages }: StoredChat, end: EarlyEnd | undefined): BodyFields {
    if (end === undefined && !endsWithCall(messages)) return {}
    const { request, runId } = this.#origin
    // A run that began with its body in the store has it in its input too.
    if (body && request.body !== undefined)
      return { bodyInRun: { userId: body.userId, runId, answerId: body.answerId } }
    return { ...(body && { body }), ...(bodyInRun && { bodyInRun }) }
  }

  /**
   * Returns what the last step stores for a continuation of this chat, because a completed run
   * keeps only the beginning of its input.
   */
  keptFor({ bodyInRun }: StoredChat): KeptBody | undefined {
    const { request, runId } = this.#origin
    if (bodyInRun?.runId !== runId || request.body === undefined) return undefined
    const { body } = request
    return JSON.stringify(body).length <= KEPT_CHARACTERS_MAX ? { body } : undefined
  }

  /** A stored chat may have the field of an earlier run, and only that of the latest counts. */
  #fieldsOfAnswer({ body, bodyInRun, runId }: StoredChat): BodyFields {
    const { request, userId } = this.#origin
    const counts = (field: BodyFields['bodyInRun']) =>
      field?.userId === userId && field.runId === runId && field.answerId === request.after
    if (counts(body)) return { body }
    return counts(bodyInRun) ? { bodyInRun } : {}
  }
}

/** Without its body, the answer would go on with other options than it has begun with. */
export function lostBody(): RpcError {
  return refusal(400, 'this answer can no longer be continued: regenerate it, or ask again')
}

function holderOf({ bodyInRun }: BodyFields): string | undefined {
  return bodyInRun && (bodyInRun.heldBy ?? bodyInRun.runId)
}

export function withoutBody({ body: _, bodyInRun: __, ...chat }: StoredChat): StoredChat {
  return chat
}

function endsWithCall(messages: readonly UIMessage[]): boolean {
  const parts = messages.at(-1)?.parts ?? []
  return parts.findLastIndex(isToolPart) > parts.findLastIndex(({ type }) => type === 'step-start')
}
