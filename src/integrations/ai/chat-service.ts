/** Loads chats, and starts and stops their answers, for browsers and for the application. */
import { createHash, randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { UIMessage } from 'ai'
import { NonRetryableError, type OperationRefusedError } from '../../client.ts'
import type { User } from '../../core/base/index.ts'
import { InvalidOptionError, ownerOfJob } from '../../core/wire/index.ts'
import type { Node } from '../../node/app/index.ts'
import { type ChatPiece, type ChatRequest, type ChatView, splitText } from '../ai-client/index.ts'
import type { ChatKey, ChatOptions, ChatQuestion } from './chat-api.ts'
import { checkChatId, checkIsCurrent, parseRequest, refusal } from './chat-request.ts'
import { type Chats, nextRunId, type RunInput } from './chats.ts'

const UNUSED_SIGNAL = { signal: 'asked', value: null }
const CONFLICT_PAUSE_MS = 100
/** A piece stays below the limit of a message even if each character takes three bytes. */
const PIECE_CHARACTERS = 4_000_000

export class ChatService {
  readonly #node: Node
  readonly #name: string
  readonly #chats: Chats
  readonly #options: ChatOptions

  constructor(node: Node, name: string, chats: Chats, options: ChatOptions) {
    this.#node = node
    this.#name = name
    this.#chats = chats
    this.#options = options
  }

  async load(user: User, chatId: unknown, index: number): Promise<ChatPiece> {
    const view = await this.#chats.view(await this.#keyOf(user, checkChatId(chatId)))
    const json = JSON.stringify(view)
    const pieces = splitText(json, PIECE_CHARACTERS)
    const version = `${view.runId} ${view.isAnswering} ${json.length}`
    return { version, count: pieces.length, text: pieces.at(index) ?? '' }
  }

  /** Returns the id of the run that answers the request. */
  async send(user: User, text: string): Promise<string> {
    const { workflows } = this.#node
    const request = await parseRequest(text)
    const { chatId } = request
    const key = await this.#keyOf(user, chatId)
    const input: RunInput = {
      request: text,
      userData: user.data,
      answerId: randomUUID(),
      userId: user.id,
    }
    const fairKey = this.#options.fairKey?.(user) ?? user.id
    // Requests that follow the same run get the same id, so only one of them starts.
    const id = nextRunId(chatId, request.runId)
    const start = { id, user: key.userId, replaceKey: chatId, fairKey }
    // The run checks this again. But by then it has cancelled the answer that another tab reads.
    const check = async () => checkIsCurrent(await this.#chats.load(key), request)
    await check()
    let run = await workflows.start(this.#name, input, start).catch(ignoreTakenId)
    if (run === undefined || (!run.isNew && (await this.#chats.hasEnded(run.id)))) {
      // If the chat is still the same, that run has ended without storing its question. Only
      // `startOrSignal` replaces an ended run atomically, and no run waits for its signal.
      await check()
      run = await workflows.startOrSignal(this.#name, input, { ...start, ...UNUSED_SIGNAL })
    }
    if (run.isNew) return run.id
    throw refusal(409, 'another question of this chat waits for its answer: reload the page')
  }

  async stop(user: User, runId: unknown): Promise<void> {
    if (typeof runId !== 'string' || !(await this.#mayStop(user, runId)))
      throw refusal(
        403,
        'only the user who has asked, or one who shares the chat, can stop an answer',
      )
    await this.#node.workflows.get(this.#name, runId).cancel('the user has stopped the answer')
  }

  async ask(question: ChatQuestion): Promise<UIMessage> {
    const { chatId, idempotencyKey = randomUUID(), signal, text, user } = question
    if (typeof user?.id !== 'string' || typeof text !== 'string')
      throw new InvalidOptionError(
        'ask needs a user and a text, as in { user: { id }, chatId, text }',
      )
    const key = await this.#keyOf(user, checkChatId(chatId))
    // Browsers see the id of the message, and the key may say more than they should know.
    const id = createHash('sha256').update(idempotencyKey).digest('base64url')
    let ownRunId: string | undefined
    for (;;) {
      signal?.throwIfAborted()
      const view = await this.#chats.view(key)
      const at = view.messages.findIndex((message) => message.id === id)
      const isLatest = at >= 0 && !view.messages.slice(at + 1).some(({ role }) => role === 'user')
      if (view.isAnswering && (at < 0 || isLatest)) await this.#failureOf(view.runId, signal)
      else if (at >= 0 || ownRunId !== undefined) {
        const cause = await this.#failureOf(ownRunId ?? (isLatest ? view.runId : null), signal)
        return checkedAnswer(at < 0 ? undefined : view.messages[at + 1], cause)
      } else ownRunId = await this.send(user, requestOf(question, id, view)).catch(ignoreConflict)
    }
  }

  /** Waits for the end of a run. A run that was stopped or has been pruned has not failed. */
  async #failureOf(runId: string | null, signal: AbortSignal | undefined): Promise<unknown> {
    if (runId === null) return undefined
    const run = this.#node.workflows.get(this.#name, runId)
    try {
      return void (await run.result({ signal }))
    } catch (error) {
      if (!(await this.#chats.hasEnded(runId))) throw error
      return ['failed', 'expired'].includes((await run.status()).state) ? error : undefined
    }
  }

  async #keyOf(user: User, chatId: string): Promise<ChatKey> {
    const { ownerOf } = this.#options
    const userId = ownerOf ? await ownerOf(user, chatId) : user.id
    if (!userId) throw refusal(403, 'you have no access to this chat')
    if (typeof userId === 'string') return { userId, chatId }
    throw new InvalidOptionError('ownerOf must return a text, or undefined to refuse the user')
  }

  async #mayStop(user: User, runId: string): Promise<boolean> {
    const { ownerOf } = this.#options
    const owner = ownerOfJob(runId)?.id
    if (owner === user.id) return true
    if (ownerOf === undefined || owner === undefined) return false
    const { queue } = this.#node.workflows.get(this.#name, runId)
    const input = (await this.#node.jobs.details(queue, runId))?.payload as RunInput | undefined
    return input != null && (await ownerOf(user, JSON.parse(input.request).chatId)) === owner
  }
}

function requestOf({ body, chatId, text }: ChatQuestion, id: string, view: ChatView): string {
  return JSON.stringify({
    chatId,
    runId: view.runId,
    after: view.messages.at(-1)?.id ?? null,
    replaces: false,
    mayDropLastTurn: false,
    replies: [],
    messages: [{ id, role: 'user', parts: [{ type: 'text', text }] }],
    body,
  } satisfies ChatRequest)
}

function checkedAnswer(message: UIMessage | undefined, cause: unknown): UIMessage {
  if (cause !== undefined) throw new NonRetryableError('the answer of the chat failed', { cause })
  if (message?.role === 'assistant') return message
  throw new NonRetryableError('the question or its answer has been removed from the chat')
}

/** The queue refuses the id of a run that it has pruned within the last minutes. */
function ignoreTakenId(error: unknown): undefined {
  if ((error as OperationRefusedError).errorCode !== 'id_taken') throw error
}

/** Another question has come first. The chat may not show it yet, so this pauses. */
async function ignoreConflict(error: unknown): Promise<undefined> {
  if (Object(error).rpcCode !== 409) throw error
  await sleep(CONFLICT_PAUSE_MS)
}
