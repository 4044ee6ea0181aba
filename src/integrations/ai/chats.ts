/**
 * Reads and writes the application's store. An answer is built from the output of its run, as the
 * browser builds it, so a reload shows what the user has seen.
 */
import { createHash } from 'node:crypto'
import { consumeStream, createUIMessageStream, type UIMessage, type UIMessageChunk } from 'ai'
import type { Job } from '../../client.ts'
import { RpcError } from '../../core/wire/index.ts'
import type { Node } from '../../node/app/index.ts'
import { type ChatView, readAnswer } from '../ai-client/index.ts'
import type { ChatKey, ChatStore, StoredChat } from './chat-api.ts'
import { applyRequest, parseRequest } from './chat-request.ts'

export interface RunInput {
  /**
   * It must be the first member, because a completed run keeps only the beginning of its input.
   * A stored input may lack it.
   */
  readonly chatId?: string
  /** The JSON of a `ChatRequest`. */
  readonly request: string
  /** The user who has asked, who need not own the chat and its run. A stored input may lack it. */
  readonly userId?: string
  /** The `data` of the user's grant, which a run does not have by itself. */
  readonly userData: unknown
  /** The id of the answer, unless the run continues an earlier one. */
  readonly answerId: string
}

/** The result of a run's last step, if its answer can be continued. */
export interface KeptBody {
  readonly body: unknown
}

export const SAVE_STEP = 'save'

/** The id of an answer to `ask` is this prefix and the id of its question. */
export const ASKED_PREFIX = 'answer-to-'

const LEADING_CHAT_ID = /^\{"chatId":("(?:[^"\\]|\\.)*")/
const RUN_ID_CHARACTERS = 26
/** A page that loads waits this long for the end of an answer that a new question has stopped. */
const STOPPED_WAIT_MS = 2_000

const ENDED: readonly string[] = [
  'completed',
  'cancelled',
  'failed',
  'expired',
  'removed',
  'unknown',
]

export class Chats {
  readonly #store: ChatStore
  readonly #node: Node
  readonly #workflow: string

  constructor(store: ChatStore, node: Node, workflow: string) {
    this.#store = store
    this.#node = node
    this.#workflow = workflow
  }

  async load(key: ChatKey): Promise<StoredChat> {
    return (await this.#store.load(key)) ?? { messages: [] }
  }

  async save(key: ChatKey, chat: StoredChat): Promise<void> {
    await this.#store.save(key, chat)
  }

  /** A run may have ended without saving its answer, for example if it was cancelled by force. */
  async view(key: ChatKey): Promise<ChatView> {
    let chat = await this.load(key)
    const waiting = await this.#viewWithWaitingRequest(key, chat)
    if (waiting !== undefined) return waiting
    if (chat.isAnswering && (await this.hasEnded(chat.runId ?? '')))
      chat = await this.withAnswer(chat)
    const { failure, isAnswering = false, messages, runId = null } = chat
    return {
      messages,
      runId,
      isAnswering,
      ...(failure?.runId === runId && { error: failure.message }),
    }
  }

  /** Returns undefined for an unknown run, and for a completed one whose input lacks `chatId`. */
  async chatIdOf(runId: string): Promise<string | undefined> {
    const details = await this.#node.jobs.details(this.#runOf(runId).queue, runId)
    const input = details?.payload as RunInput | null | undefined
    if (input) return JSON.parse(input.request).chatId
    const json = LEADING_CHAT_ID.exec(details?.kept_input?.json ?? '')?.[1]
    return json === undefined ? undefined : JSON.parse(json)
  }

  /** Returns the `body` of a run's request, or undefined if the run is gone or has not kept it. */
  async bodyOf(runId: string): Promise<KeptBody | undefined> {
    const details = await this.#node.jobs.details(this.#runOf(runId).queue, runId)
    if (!details) return undefined
    const kept = details.kept_input
    const input: RunInput | undefined =
      details.payload ?? (kept?.is_cut === false ? JSON.parse(kept.json) : undefined)
    if (input) return { body: JSON.parse(input.request).body }
    // The details of a run leave out the large results of its steps.
    const { exportRun } = await import('../../jobs/replay/index.ts')
    const run = await exportRun(this.#node, this.#workflow, runId)
    const saved = run?.records.findLast(({ name, result }) => name === SAVE_STEP && result)
    return saved?.result as KeptBody | undefined
  }

  /** Returns whether a run has stored the step of an approval, of a tool or of a model call. */
  async hasAnswerSteps(runId: string): Promise<boolean> {
    const details = await this.#node.jobs.details(this.#runOf(runId).queue, runId)
    return details?.steps.some(({ name }) => /^(?:approval|model|tools?)-/.test(name)) === true
  }

  async hasEnded(runId: string): Promise<boolean> {
    return ENDED.includes((await this.#runOf(runId).status()).state)
  }

  /** Adds the missing answer. It waits for the last chunk of its run, or else for the signal. */
  async withAnswer(chat: StoredChat, signal?: AbortSignal): Promise<StoredChat> {
    const { isAnswering, messages, runId } = chat
    if (!isAnswering || runId === undefined) return chat
    const chunks = await this.#chunksOf(runId, signal)
    return { ...chat, messages: await withChunks(messages, chunks), isAnswering: false }
  }

  /** Until its run begins, a request is only in the input of that run. */
  async #viewWithWaitingRequest(key: ChatKey, chat: StoredChat): Promise<ChatView | undefined> {
    const next = await this.#openRunAfter(key, chat)
    if (next === undefined) return undefined
    const earlier = await this.withAnswer(chat, AbortSignal.timeout(STOPPED_WAIT_MS))
    try {
      const request = await parseRequest((next.payload as RunInput | null)?.request)
      // Only the run knows the tools, so it checks who may answer them. This view is not stored.
      const messages = applyRequest(earlier, request, () => true)
      return { messages, runId: next.id, isAnswering: true, isWaiting: true }
    } catch (error) {
      // The run will refuse this request too.
      if (error instanceof RpcError) return undefined
      throw error
    }
  }

  async #openRunAfter({ chatId, userId: user }: ChatKey, { runId }: StoredChat) {
    const runs = await Promise.all(
      nextRunIds(chatId, runId ?? null).map(async (nextId) => {
        const { id, queue } = this.#node.workflows.get(this.#workflow, nextId, { user })
        // A status takes one read, and details take four.
        if (await this.hasEnded(id)) return undefined
        const run = await this.#node.jobs.details(queue, id)
        return run && !ENDED.includes(run.state) ? { id, payload: run.payload } : undefined
      }),
    )
    return runs.find((run) => run !== undefined)
  }

  #runOf(runId: string): Job {
    return this.#node.workflows.get(this.#workflow, runId)
  }

  async #chunksOf(runId: string, signal: AbortSignal | undefined): Promise<UIMessageChunk[]> {
    const run = this.#runOf(runId)
    let events: { readonly offset: number; readonly value: UIMessageChunk }[] = []
    try {
      for await (const event of readAnswer(run.output({ signal }))) {
        if (event.type === 'rewind') events = events.filter(({ offset }) => offset <= event.offset)
        if (event.type !== 'chunk') continue
        events.push(event)
        if (event.value.type === 'finish' || event.value.type === 'abort') break
      }
    } catch (error) {
      // The answer of a run that has been pruned is lost, and the chat must go on without it.
      if (!signal?.aborted && (await run.status()).state !== 'unknown') throw error
    }
    return events.map(({ value }) => value)
  }
}

/**
 * Returns the ids, among those of the chat's user, that the run after the given one can have. The
 * first is the usual one. The others are spares for the ten minutes in which
 * the queue refuses the id of an erased run. They are few, because each load looks them all up.
 */
export function nextRunIds(chatId: string, runId: string | null): string[] {
  return [[], [1], [2], [3]].map((spare) => {
    const hash = createHash('sha256').update(JSON.stringify([chatId, runId, ...spare]))
    return hash.digest('hex').slice(0, RUN_ID_CHARACTERS)
  })
}

async function withChunks(
  originalMessages: UIMessage[],
  chunks: readonly UIMessageChunk[],
): Promise<UIMessage[]> {
  let messages = originalMessages
  if (chunks.length === 0) return messages
  const stream = createUIMessageStream({
    originalMessages,
    execute({ writer }) {
      for (const chunk of chunks) writer.write(chunk)
    },
    onEnd({ isContinuation, responseMessage }) {
      const answer: UIMessage = JSON.parse(JSON.stringify(responseMessage))
      messages = [...(isContinuation ? messages.slice(0, -1) : messages), answer]
    },
  })
  await consumeStream({
    stream,
    onError(error) {
      throw error
    },
  })
  return messages
}
