/** Loads chats, and starts and stops their answers, for browsers and for the application. */
import { createHash, randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { UIMessage } from 'ai'
import { NonRetryableError, type OperationRefusedError, type Tags } from '../../client.ts'
import { optionRules, type User } from '../../core/base/index.ts'
import { InvalidOptionError, ownerOfJob, workflowOfQueue } from '../../core/wire/index.ts'
import type { Node } from '../../node/app/index.ts'
import {
  type ChatPiece,
  type ChatRequest,
  type ChatView,
  isToolPart,
  splitText,
} from '../ai-client/index.ts'
import type { ChatKey, ChatOptions, ChatQuestion } from './chat-api.ts'
import { checkChatId, checkIsCurrent, parseRequest, refusal } from './chat-request.ts'
import { ASKED_PREFIX, type Chats, nextRunIds, type RunInput } from './chats.ts'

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
  async send(
    user: User,
    text: string,
    answerId: string = randomUUID(),
    moreTags?: Tags,
  ): Promise<string> {
    const { workflows } = this.#node
    const request = await parseRequest(text)
    const { chatId } = request
    const key = await this.#keyOf(user, chatId)
    const input: RunInput = {
      chatId,
      request: text,
      userData: user.data,
      answerId,
      userId: user.id,
    }
    const fairKey = this.#options.fairKey?.(user) ?? user.id
    const ofChat = copyOfTags(await this.#options.tags?.(user, chatId))
    const tags = moreTags === undefined ? ofChat : joinTags(ofChat, moreTags)
    // The run checks this again. But by then it has cancelled the answer that another tab reads.
    const check = async () => checkIsCurrent(await this.#chats.load(key), request)
    await check()
    // Requests that follow the same run try the same ids, so only one of them starts.
    for (const id of nextRunIds(chatId, request.runId)) {
      const start = { id, user: key.userId, replaceKey: chatId, fairKey, tags }
      let run = await workflows.start(this.#name, input, start).catch(ignoreTakenId)
      if (run === undefined || (!run.isNew && (await this.#chats.hasEnded(run.id)))) {
        // If the chat is still the same, that run has ended without storing its question. Only
        // `startOrSignal` replaces an ended run atomically, and no run waits for its signal.
        await check()
        run = await workflows
          .startOrSignal(this.#name, input, { ...start, ...UNUSED_SIGNAL })
          .catch(ignoreTakenId)
      }
      if (run?.isNew) return run.id
      if (run !== undefined)
        throw refusal(409, 'another question of this chat waits for its answer: reload the page')
    }
    throw refusal(
      429,
      'this chat was erased too often within ten minutes: wait, or begin a new one',
    )
  }

  async stop(user: User, runId: unknown): Promise<void> {
    if (typeof runId !== 'string' || !(await this.#hasAccess(user, runId)))
      throw refusal(
        403,
        'only the user who has asked, or one who shares the chat, can stop an answer',
      )
    await this.#node.workflows.get(this.#name, runId).cancel('the user has stopped the answer')
  }

  async canFollow(
    user: User,
    job: { readonly queue: string; readonly id: string },
  ): Promise<boolean> {
    return workflowOfQueue(job.queue) === this.#name && this.#hasAccess(user, job.id)
  }

  async ask(question: ChatQuestion): Promise<UIMessage> {
    const answer = await this.tryToAsk(question)
    if (answer !== 'approval is open') return answer
    throw refusal(
      409,
      'the chat waits for an approval: ask again when the user has decided. In a workflow, use askInRun, which waits for that',
    )
  }

  /** Runs store this result as that of a step, so its text must not change. */
  async tryToAsk(question: ChatQuestion): Promise<UIMessage | 'approval is open'> {
    const { chatId, idempotencyKey = randomUUID(), signal, text, user } = question
    if (typeof user?.id !== 'string' || typeof text !== 'string')
      throw new InvalidOptionError(
        'ask needs a user and a text, as in { user: { id }, chatId, text }',
      )
    const tags = copyOfTags(question.tags)
    const key = await this.#keyOf(user, checkChatId(chatId))
    // Browsers see the id of the message, and the key may say more than they should know.
    const id = createHash('sha256').update(idempotencyKey).digest('base64url')
    const answerId = ASKED_PREFIX + id
    let ownRunId: string | undefined
    for (;;) {
      signal?.throwIfAborted()
      const view = await this.#chats.view(key)
      const at = view.messages.findIndex((message) => message.id === id)
      const isLatest = at >= 0 && !view.messages.slice(at + 1).some(({ role }) => role === 'user')
      // While a later request waits, the run before it may not have stored its ending yet.
      if (view.isAnswering && (at < 0 || isLatest || view.isWaiting))
        await this.#endOf(view.runId, signal)
      else if (at >= 0 || ownRunId !== undefined) {
        const { cause, state } = await this.#endOf(isLatest ? view.runId : ownRunId, signal)
        // A run stores no ending if it is cancelled by force, and a stored chat may lack it.
        const ending = (await this.#chats.load(key)).endings?.[answerId] ?? state
        return checkedAnswer(
          view.messages.find((one) => one.id === answerId),
          ending,
          cause,
        )
      } else {
        if (hasOpenApproval(view)) return 'approval is open'
        const request = requestOf(question, id, view)
        ownRunId = await this.send(user, request, answerId, tags).catch(ignoreConflict)
      }
    }
  }

  /** Waits for the end of a run. */
  async #endOf(
    runId: string | null | undefined,
    signal: AbortSignal | undefined,
  ): Promise<{ readonly state: string; readonly cause?: unknown }> {
    if (!runId) return { state: 'unknown' }
    const run = this.#node.workflows.get(this.#name, runId)
    try {
      await run.result({ signal })
      return { state: 'completed' }
    } catch (cause) {
      if (!(await this.#chats.hasEnded(runId))) throw cause
      return { state: (await run.status()).state, cause }
    }
  }

  async #keyOf(user: User, chatId: string): Promise<ChatKey> {
    const { ownerOf } = this.#options
    const userId = ownerOf ? await ownerOf(user, chatId) : user.id
    if (!userId) throw refusal(403, 'you have no access to this chat')
    if (typeof userId === 'string') return { userId, chatId }
    throw new InvalidOptionError('ownerOf must return a text, or undefined to refuse the user')
  }

  async #hasAccess(user: User, runId: string): Promise<boolean> {
    const { ownerOf } = this.#options
    const owner = ownerOfJob(runId)?.id
    if (owner === user.id) return true
    if (ownerOf === undefined || owner === undefined) return false
    const chatId = await this.#chats.chatIdOf(runId)
    return chatId !== undefined && (await ownerOf(user, chatId)) === owner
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

/** A new question would supersede the call that the user has yet to decide on. */
function hasOpenApproval({ messages }: ChatView): boolean {
  const calls = messages.at(-1)?.parts.filter(isToolPart) ?? []
  return calls.some(({ state }) => state === 'approval-requested')
}

/** An erasure by the chat's tags must find every answer, so a question cannot change one. */
function joinTags(ofChat: Tags | undefined, ofQuestion: Tags): Tags {
  const all = { ...ofChat, ...ofQuestion }
  const changed = Object.keys(ofChat ?? {}).find((name) => all[name] !== ofChat?.[name])
  if (changed === undefined) return all
  throw new InvalidOptionError(
    `the question and its chat have different values for the tag '${changed}': rename one of the two tags`,
  )
}

function checkedAnswer(message: UIMessage | undefined, ending: string, cause: unknown): UIMessage {
  if (message !== undefined && ending === 'completed') return message
  let problem = 'is not known to be complete'
  if (ending === 'failed' || ending === 'expired') problem = 'failed'
  else if (ending === 'stopped' || ending === 'cancelled') problem = 'was stopped'
  else if (message === undefined) problem = 'has been removed or replaced'
  throw new NonRetryableError(`the answer of the chat ${problem}`, { cause })
}

/** For some minutes, `start` refuses a pruned or erased id, and `startOrSignal` an erased one. */
function ignoreTakenId(error: unknown): undefined {
  if ((error as OperationRefusedError).errorCode !== 'id_taken') throw error
}

/** Another question has come first. The chat may not show it yet, so this pauses. */
async function ignoreConflict(error: unknown): Promise<undefined> {
  if (Object(error).rpcCode !== 409) throw error
  await sleep(CONFLICT_PAUSE_MS)
}

/** The check comes first, because the copy of a `Map` would be a valid object without tags. */
function copyOfTags(tags: Tags | undefined): Tags | undefined {
  const { holds, wanted } = optionRules.textsByName
  if (tags && !holds(tags)) throw new InvalidOptionError(`the tags of a chat must be ${wanted}`)
  return tags && { ...tags }
}
