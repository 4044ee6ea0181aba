/** Loads a chat, and gives `useChat` a transport that starts runs and reads their output. */
import type { ChatTransport, UIMessage, UIMessageChunk } from 'ai'
import type { OutputEvent } from '../../client.ts'
import { unlessAborted } from '../../core/base/index.ts'
import { type AnswerEvent, readAnswer } from './answer-output.ts'
import { chunksOf } from './message-chunks.ts'
import { type ChatPiece, type ChatRequest, type ChatView, DEFAULT_CHAT_NAME } from './protocol.ts'
import { ServerKnowledge } from './server-knowledge.ts'
import { ShownChunks } from './shown-chunks.ts'

/** Any client that can call functions and read the output of jobs, with or without a contract. */
export interface ChatClient {
  call(fun: never, ...args: never): Promise<unknown>
  job(
    queue: never,
    id: string,
  ): { output(options: { signal?: AbortSignal | undefined }): AsyncIterable<OutputEvent> }
}

/** Pass all members but `cancel` to `useChat`, together with `resume: true`. */
export interface OpenedChat<Message extends UIMessage = UIMessage> {
  readonly id: string
  readonly messages: Message[]
  readonly transport: ChatTransport<Message>
  /** Stops the answer on the server. The `stop` of `useChat` only stops reading it. */
  cancel(this: void): Promise<void>
}

/**
 * Loads the chat with this id of the user who is logged in. A chat that does not exist is empty.
 * Call it each time that the user opens the chat.
 * @param options.name The `name` that `serveChat` was given. The default is `chat`.
 */
export async function openChat<Message extends UIMessage = UIMessage>(
  client: ChatClient,
  id: string,
  options: { readonly name?: string | undefined } = {},
): Promise<OpenedChat<Message>> {
  const server = new ChatServer(client, options.name ?? DEFAULT_CHAT_NAME)
  const view = await server.load(id)
  const transport = new RunTransport(server, id, view)
  return { id, messages: view.messages as Message[], transport, cancel: () => transport.cancel() }
}

class ChatServer {
  readonly #client: ChatClient
  readonly #name: string

  constructor(client: ChatClient, name: string) {
    this.#client = client
    this.#name = name
  }

  async load(chatId: string): Promise<ChatView> {
    for (;;) {
      const { count, text, version } = await this.call<ChatPiece>('load', chatId, 0)
      const texts = [text]
      while (texts.length < count) {
        const piece = await this.call<ChatPiece>('load', chatId, texts.length)
        if (piece.version !== version) break
        texts.push(piece.text)
      }
      if (texts.length === count) return JSON.parse(texts.join(''))
    }
  }

  call<T>(action: 'load' | 'send' | 'stop', ...args: unknown[]): Promise<T> {
    return this.#client.call(`${this.#name}.${action}` as never, ...(args as never)) as Promise<T>
  }

  read(runId: string, signal?: AbortSignal): AsyncGenerator<AnswerEvent> {
    return readAnswer(this.#client.job(`workflow.${this.#name}` as never, runId).output({ signal }))
  }
}

type Sending = Parameters<ChatTransport<UIMessage>['sendMessages']>[0]

interface LatestRun {
  readonly id: string
  /** The answer as it was before this run, if the run continues one. */
  readonly earlier: UIMessageChunk[]
  /** It is `unread` until the browser has seen the run's end. */
  state: 'unread' | 'failed' | 'read'
  /** Why it had failed before this page loaded. */
  readonly error?: string | undefined
}

class RunTransport implements ChatTransport<UIMessage> {
  readonly resumeStreamIsReplay = true
  readonly #server: ChatServer
  readonly #chatId: string
  readonly #known: ServerKnowledge
  #latest: LatestRun | undefined
  /** Resolves when the server has stored or refused the latest request of this page. */
  #settled: Promise<unknown> = Promise.resolve()
  /** The run that had not yet stored its request when this page loaded. */
  #waitingRunId: string | null

  constructor(server: ChatServer, chatId: string, view: ChatView) {
    const { error, isAnswering, isWaiting, messages, runId } = view
    this.#waitingRunId = isWaiting ? runId : null
    this.#server = server
    this.#chatId = chatId
    this.#known = new ServerKnowledge(messages)
    const ended = error ? 'failed' : 'read'
    if (runId !== null)
      this.#latest = {
        id: runId,
        earlier: continuedIn(messages),
        state: isAnswering ? 'unread' : ended,
        error,
      }
  }

  async sendMessages(sending: Sending): Promise<ReadableStream<UIMessageChunk>> {
    const { abortSignal, messages } = sending
    const copy = { ...sending, messages: [...messages] }
    const accepted = this.#settled.then(() => this.#send(copy))
    this.#settled = accepted.catch(() => {})
    return streamOf(this.#read(await unlessAborted(accepted, abortSignal), [], abortSignal))
  }

  async reconnectToStream({
    abortSignal,
  }: {
    abortSignal?: AbortSignal | undefined
  }): Promise<ReadableStream<UIMessageChunk> | null> {
    await this.#settled
    const run = this.#latest
    if (run?.error) throw new Error(run.error)
    if (run?.state !== 'unread') return null
    return streamOf(this.#read(run, run.earlier, abortSignal))
  }

  /** It waits for the question to be stored, because a run that is cancelled earlier loses it. */
  async cancel(): Promise<void> {
    await this.#settled
    await this.#waitForLoadedRequest()
    if (this.#latest?.state === 'unread') await this.#server.call('stop', this.#latest.id)
  }

  async #waitForLoadedRequest(): Promise<void> {
    const runId = this.#waitingRunId
    if (runId === null) return
    // The first chunk follows the storing of the request, or its refusal.
    for await (const event of this.#server.read(runId)) if (event.type === 'chunk') break
    this.#waitingRunId = null
  }

  async #send({ body, messageId, messages, trigger }: Sending): Promise<LatestRun> {
    await this.#waitForLoadedRequest()
    const isRegenerated = trigger === 'regenerate-message'
    const last = messages.at(-1)
    if (!isRegenerated && messageId !== undefined) {
      if (messageId !== last?.id)
        throw new Error(
          `message ${messageId} cannot be continued, because later messages follow it: ask again`,
        )
      if (last.role === 'user') this.#known.forget(messageId)
    }
    const request: ChatRequest = {
      chatId: this.#chatId,
      runId: this.#latest?.id ?? null,
      replaces: isRegenerated,
      // A page may remove an answer that has failed, or may never have got one that it left.
      mayDropLastTurn: this.#latest?.state !== 'read',
      ...this.#known.changesIn(messages),
      body,
    }
    const earlier = continuedIn(messages)
    // As text, the values arrive as they would through the AI SDK's own transport.
    const id = await this.#server.call<string>('send', JSON.stringify(request))
    this.#known.noteAccepted(request, await this.#answerIdOf(id))
    this.#latest = { id, earlier, state: 'unread' }
    return this.#latest
  }

  /** Resolves when the run has stored the request, and rejects if it has not. */
  async #answerIdOf(runId: string): Promise<string> {
    let problem: string | undefined
    for await (const event of this.#server.read(runId)) {
      if (event.type === 'end') problem ??= event.error
      if (event.type !== 'chunk') continue
      if (event.value.type === 'start') return event.value.messageId as string
      if (event.value.type === 'error') problem = event.value.errorText
    }
    throw new Error(problem)
  }

  async *#read(
    run: LatestRun,
    missing: UIMessageChunk[],
    signal: AbortSignal | undefined,
  ): AsyncGenerator<UIMessageChunk> {
    const shown = new ShownChunks(run.earlier)
    let answerId = ''
    for await (const event of this.#server.read(run.id, signal)) {
      if (event.type === 'end')
        run.state = event.state === 'completed' || event.state === 'cancelled' ? 'read' : 'failed'
      for (const chunk of shown.take(event)) {
        this.#known.noteChunk(answerId, chunk)
        if (!answerId && chunk.type === 'start') {
          answerId = chunk.messageId as string
          this.#known.noteAnswer(answerId)
          yield* [chunk, ...missing]
        } else yield chunk
      }
    }
  }
}

/** Returns a copy, because `useChat` changes the message while it streams. */
function continuedIn(messages: readonly UIMessage[]): UIMessageChunk[] {
  const last = messages.at(-1)
  return last?.role === 'assistant' ? chunksOf(JSON.parse(JSON.stringify(last))) : []
}

/** Not every browser has `ReadableStream.from`. */
function streamOf<T>(items: AsyncGenerator<T>): ReadableStream<T> {
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await items.next()
      if (done) controller.close()
      else controller.enqueue(value)
    },
    cancel: () => void items.return(undefined).catch(() => {}),
  })
}
