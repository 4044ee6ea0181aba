/**
 * Reads and writes the application's store. An answer is built from the output of its run, as the
 * browser builds it, so a reload shows what the user has seen.
 */
import { consumeStream, createUIMessageStream, type UIMessage, type UIMessageChunk } from 'ai'
import { type ChatView, readAnswer } from '../ai-client/index.ts'
import type { Job } from '../client/index.ts'
import type { ChatKey, ChatStore, StoredChat } from './chat-api.ts'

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
  readonly #runOf: (runId: string) => Job

  constructor(store: ChatStore, runOf: (runId: string) => Job) {
    this.#store = store
    this.#runOf = runOf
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
    if (chat.isAnswering && (await this.hasEnded(chat.runId ?? '')))
      chat = await this.withAnswer(chat)
    const { isAnswering = false, messages, runId = null } = chat
    return { messages, runId, isAnswering }
  }

  async hasEnded(runId: string): Promise<boolean> {
    return ENDED.includes((await this.#runOf(runId).status()).state)
  }

  /** Adds the missing answer. Its run must have ended, or have written its last chunk. */
  async withAnswer(chat: StoredChat): Promise<StoredChat> {
    const { isAnswering, messages, runId } = chat
    if (!isAnswering || runId === undefined) return chat
    const chunks = await this.#chunksOf(runId)
    return { ...chat, messages: await withChunks(messages, chunks), isAnswering: false }
  }

  async #chunksOf(runId: string): Promise<UIMessageChunk[]> {
    const run = this.#runOf(runId)
    let events: { readonly offset: number; readonly value: UIMessageChunk }[] = []
    try {
      for await (const event of readAnswer(run.output())) {
        if (event.type === 'rewind') events = events.filter(({ offset }) => offset <= event.offset)
        if (event.type !== 'chunk') continue
        events.push(event)
        if (event.value.type === 'finish' || event.value.type === 'abort') break
      }
    } catch (error) {
      // The answer of a run that has been pruned is lost, and the chat must go on without it.
      if ((await run.status()).state !== 'unknown') throw error
    }
    return events.map(({ value }) => value)
  }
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
