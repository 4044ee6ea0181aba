/**
 * The AI SDK's own loop, which advances only when it is told to. It is one call of `streamText`,
 * so `stopWhen`, `prepareStep` and approvals work as they do without MPREG. Its model and its tools
 * are wrapped, so that it pauses before each model call, and again before that call's tools.
 */
import { setMaxListeners } from 'node:events'
import { setImmediate as nextTurn } from 'node:timers/promises'
import {
  type Experimental_ToolCallerTool,
  gateway,
  isStepCount,
  type LanguageModel,
  type ModelMessage,
  streamText,
  type TextStreamPart,
  type ToolSet,
  toUIMessageStream,
  type UIMessageChunk,
  wrapLanguageModel,
} from 'ai'
import { NonRetryableError } from '../../client.ts'
import { unlessAborted } from '../../core/base/index.ts'
import { LoopCallbacks, type ToldEvents } from './callbacks.ts'
import type { AnswerOptions, WrittenPart } from './chat-api.ts'
import type { Decisions } from './decisions.ts'
import {
  addPart,
  isWhole,
  type ModelExchange,
  type ModelPart,
  type ModelResponse,
  revived,
  splitDeltas,
} from './model-reply.ts'
import { keepPart, type PartWriter } from './part-writer.ts'
import { outcomeOf, resultOf, type ToolOutcome } from './tool-outcome.ts'
import { END_OF_REPLY, isEndOfReply, Transforms } from './transforms.ts'

const STEPS_MAX = 20
/** Stands for {@link END_OF_REPLY}, as a part for which `toUIMessageStream` has a chunk. */
const END_OF_REPLY_KIND = 'mpreg.end-of-reply'

export interface ToolRequest {
  readonly toolName: string
  readonly toolCallId: string
  /** The place of the call in its reply, from 1. */
  readonly place: number
  /** It rejects only if the loop has been aborted. */
  execute(): Promise<ToolOutcome>
}

export type WriteChunk = (chunk: UIMessageChunk) => unknown

interface ModelRequest {
  call(): PromiseLike<ModelResponse>
  respond(response: Promise<ModelResponse>): void
}

type LoopEvent =
  | { readonly type: 'chunk'; readonly chunk: UIMessageChunk }
  | { readonly type: 'tool'; readonly request: ToolRequest; settle(outcome: ToolOutcome): void }
  | { readonly type: 'failed'; readonly error: unknown }
  | { readonly type: 'wants-model' | 'replied' | 'ended' }

export interface LoopInit {
  readonly options: AnswerOptions
  readonly messages: ModelMessage[]
  readonly decisions: Decisions
  /** One for each model call that this process has made for the answer. The loop adds its own. */
  readonly exchanges: ModelExchange[]
  readonly told: ToldEvents
  readonly writer: PartWriter
  /** If true, no callback is called before `callbacks.endReplay`. */
  readonly isReplay: boolean
}

type Tool = ToolSet[string]

export class SdkLoop {
  readonly decisions: Decisions
  readonly callbacks: LoopCallbacks
  /** Resolves when the SDK's stream has ended, in whatever way. */
  readonly ended: Promise<void>
  readonly #writer: PartWriter
  readonly #transforms = new Transforms()
  readonly #options: AnswerOptions
  readonly #exchanges: ModelExchange[]
  #modelCalls = 0
  readonly #abort = new AbortController()
  /** The events that no phase has taken yet. They are at most those of one model call. */
  readonly #events: LoopEvent[] = []
  #wake: (() => void) | undefined
  #modelRequest: ModelRequest | undefined
  /** Lets the SDK see that the latest model call has finished, so that it runs the tools. */
  #finishReply: (() => void) | undefined
  /** The ids of the tool calls in the latest reply. */
  #callIds: string[]
  /** The loop fails with the first of these, once the SDK has made the calls that follow it. */
  readonly #errors: unknown[] = []
  #isWhole = false

  constructor({ decisions, exchanges, isReplay, messages, options, told, writer }: LoopInit) {
    this.decisions = decisions
    this.callbacks = new LoopCallbacks(told)
    if (!isReplay) void this.callbacks.endReplay()
    this.#writer = writer
    // Each running tool listens to this signal.
    setMaxListeners(0, this.#abort.signal)
    this.#options = options
    this.#exchanges = exchanges
    const { stopWhen = isStepCount(STEPS_MAX) } = options
    const latest = messages.findLast(({ role }) => role === 'assistant')?.content
    this.#callIds = callIdsIn(typeof latest === 'object' ? latest : [])
    const applied = this.callbacks.applyTo(decisions.applyTo({ ...options, stopWhen }))
    this.ended = writer
      .capture(this.#emitChunk, () => this.#stream(applied, messages))
      .then(
        () => this.#emit({ type: 'ended' }),
        (error: unknown) => this.#emit({ type: 'failed', error }),
      )
  }

  get hasFailed(): boolean {
    return this.#errors.length > 0 || this.#abort.signal.aborted
  }

  /**
   * Aborts the model and the tools. The present phase rejects.
   * @param what Only the end of the `answer` reaches the application's callbacks.
   */
  abort(error: unknown, what: 'attempt' | 'answer' = 'attempt'): void {
    this.callbacks.noteAbort(what)
    // Work that a tool has left running goes on after a whole answer, as without MPREG.
    if (this.#abort.signal.aborted || this.#isWhole) return
    this.#events.length = 0
    this.#emit({ type: 'failed', error })
    this.#abort.abort(error)
  }

  /**
   * Makes the next model call, and writes its chunks.
   * @param stored The reply that stands in for the call.
   * @returns The reply, and whether a transform has ended the answer. It rejects if the call fails
   *   or is cut off.
   */
  async runModel(
    write: WriteChunk,
    stored?: readonly ModelPart[],
  ): Promise<{ readonly reply: ModelPart[]; readonly isLast: boolean }> {
    const reply: ModelPart[] = []
    for (;;) {
      const request = this.#modelRequest
      this.#modelRequest = undefined
      request?.respond(this.#respond(request, reply, stored))
      const event = await this.#next()
      if (event.type === 'chunk') await write(event.chunk)
      else if (event.type === 'replied') return { reply, isLast: false }
      else if (event.type === 'ended' && !stored) return { reply, isLast: true }
      else if (event.type !== 'wants-model') throw changedError()
    }
  }

  /**
   * Runs the tools of the latest reply, or those that the user has approved before the first one.
   * @returns Whether the answer has ended. If not, the loop waits for `runModel`.
   */
  async runTools(
    write: WriteChunk,
    run: (request: ToolRequest) => Promise<ToolOutcome>,
  ): Promise<boolean> {
    let isStepOpen = this.#finishReply !== undefined
    this.#finishReply?.()
    while (isStepOpen || this.#modelRequest === undefined || this.#transforms.isStopped) {
      const event = await this.#next()
      if (event.type === 'ended') return true
      if (event.type === 'tool')
        run(event.request).then(event.settle, (error: unknown) => this.abort(error))
      if (event.type !== 'chunk') continue
      await write(event.chunk)
      if (event.chunk.type === 'finish-step') isStepOpen = false
    }
    return false
  }

  async #next(): Promise<LoopEvent> {
    while (this.#events.length === 0) await new Promise<void>((wake) => (this.#wake = wake))
    const event = this.#events.shift() as LoopEvent
    if (event.type === 'failed') throw event.error
    return event
  }

  #emit(event: LoopEvent): void {
    if (this.#abort.signal.aborted) return
    if (this.#transforms.isStopped && (event.type === 'replied' || event.type === 'tool')) return
    const isFailure = this.#errors.length > 0 && event.type !== 'chunk'
    this.#events.push(isFailure ? { type: 'failed', error: this.#failure() } : event)
    this.#wake?.()
  }

  /** A guardrail that stops the stream with an error does not ask for another attempt. */
  #failure(): unknown {
    const [cause] = this.#errors
    if (!this.#transforms.isStopped) return cause
    return new NonRetryableError('a transform has stopped the answer with an error', { cause })
  }

  readonly #emitChunk = (chunk: UIMessageChunk): void => this.#emit({ type: 'chunk', chunk })

  async #stream(options: AnswerOptions, messages: ModelMessage[]): Promise<void> {
    // Readers stop at this chunk, so it must exist, and must follow what `onEnd` writes.
    let finish: UIMessageChunk = { type: 'finish', finishReason: 'interrupted' }
    let isBroken = false
    for await (const chunk of this.#chunksOf(options, messages)) {
      // The rest is read only so that the SDK makes its last calls.
      isBroken ||= chunk.type === 'error' || chunk.type === 'abort'
      if (isBroken) continue
      if (chunk.type === 'finish') finish = chunk
      else if (isMark(chunk)) this.#emit({ type: 'replied' })
      else if (chunk.type === 'start') {
        // The run has already begun the message, with its id.
        const { messageMetadata } = chunk
        if (messageMetadata != null) this.#emitChunk({ type: 'message-metadata', messageMetadata })
      } else this.#emitChunk(chunk)
    }
    if (this.hasFailed) return
    // Calls are held back here only if a transform has swallowed their error.
    await this.callbacks.release()
    this.#emitChunk(finish)
    this.#isWhole = !this.#transforms.isStopped
  }

  #chunksOf(options: AnswerOptions, messages: ModelMessage[]): ReadableStream<UIMessageChunk> {
    const { messageMetadata, sendReasoning = true, sendSources = false, ...others } = options
    const { onChunk, prepareStep } = options
    const tools = options.tools && this.#pausingTools(options.tools)
    const { stream } = streamText({
      ...others,
      ...(tools && { tools }),
      messages,
      maxRetries: 0,
      abortSignal: this.#abort.signal,
      experimental_transform: this.#transforms.around(options.experimental_transform),
      onChunk: (event) => (isEndOfReply(event.chunk) ? undefined : onChunk?.(event)),
      prepareStep: async (step) => {
        const prepared = await prepareStep?.(step)
        return { ...prepared, model: this.#pausingModel(prepared?.model ?? step.model) }
      },
    })
    return toUIMessageStream({
      stream: stream.pipeThrough(this.#watching()),
      ...(tools && { tools }),
      sendReasoning,
      sendSources,
      messageMetadata: ({ part }) => (isMark(part) ? undefined : messageMetadata?.({ part })),
    })
  }

  /** Collects the errors, whose chunks have only a text, and makes the end of a reply visible. */
  #watching() {
    return new TransformStream<TextStreamPart<ToolSet>, TextStreamPart<ToolSet>>({
      transform: (part, controller) => {
        if (part.type === 'error') this.#errors.push(part.error)
        if (part.type === 'abort' && !this.#transforms.isStopped)
          this.#errors.push(new Error(`the AI SDK has given up: ${part.reason}`))
        controller.enqueue(isEndOfReply(part) ? { type: 'custom', kind: END_OF_REPLY_KIND } : part)
      },
    })
  }

  #pausingModel(given: LanguageModel): LanguageModel {
    const provider = globalThis.AI_SDK_DEFAULT_PROVIDER ?? gateway
    const model = typeof given === 'string' ? provider.languageModel(given) : given
    const wrapStream = async ({ doStream: call }: { doStream: ModelRequest['call'] }) => {
      // The results of approved tools have no `finish-step` behind them, and must come first.
      if (this.#finishReply === undefined) await nextTurn()
      const { promise, resolve: respond } = Promise.withResolvers<ModelResponse>()
      this.#modelRequest = { call, respond }
      this.#emit({ type: 'wants-model' })
      return promise
    }
    return wrapLanguageModel({ model, middleware: { wrapStream } })
  }

  async #respond(
    { call }: ModelRequest,
    reply: ModelPart[],
    stored: readonly ModelPart[] | undefined,
  ): Promise<ModelResponse> {
    const {
      experimental_include,
      experimental_transform,
      include = experimental_include,
    } = this.#options
    const at = this.#modelCalls++
    let parts: AsyncIterable<ModelPart> | ModelPart[]
    if (stored) parts = (experimental_transform ? stored.flatMap(splitDeltas) : stored).map(revived)
    else {
      const { stream, ...exchange } = await this.#writer.capture(this.#emitChunk, call)
      this.#exchanges[at] = include?.requestBody ? exchange : { ...exchange, request: {} }
      parts = stream
    }
    return { ...this.#exchanges[at], stream: ReadableStream.from(this.#relay(parts, reply)) }
  }

  async *#relay(
    source: AsyncIterable<ModelPart> | Iterable<ModelPart>,
    reply: ModelPart[],
  ): AsyncGenerator<ModelPart> {
    let finish: ModelPart | undefined
    try {
      for await (const part of source) {
        if (part.type === 'error') throw part.error
        addPart(reply, part)
        if (part.type === 'finish') finish = part
        else yield part
      }
      if (!isWhole(finish)) throw new Error("the provider's stream has ended before its answer")
    } catch (error) {
      return yield { type: 'error', error }
    }
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#finishReply = resolve
    this.#callIds = callIdsIn(reply)
    yield END_OF_REPLY
    await promise
    yield finish
  }

  #pausingTools(tools: ToolSet): ToolSet {
    const entries = Object.entries(tools).map(([name, tool]) => {
      let caller = (tool as Partial<Experimental_ToolCallerTool>).experimental_toolCaller
      if (caller?.type === 'local') {
        const local = caller
        // A tool that calls others is one step, so it gets them as the application has given them.
        const bind = (inner: ToolSet) => {
          const given = Object.fromEntries(Object.entries(tools).filter(([key]) => key in inner))
          return this.#pausingTool(name, local.bind(given) as Tool)
        }
        caller = { ...local, bind }
      }
      return [
        name,
        { ...this.#pausingTool(name, tool), ...(caller && { experimental_toolCaller: caller }) },
      ]
    })
    return Object.fromEntries(entries)
  }

  #pausingTool(toolName: string, tool: Tool): Tool {
    const execute = async (input: never, options: { readonly toolCallId: string }) => {
      const { toolCallId } = options
      const { promise, resolve: settle } = Promise.withResolvers<ToolOutcome>()
      const call = { toolName, toolCallId, input, dynamic: tool.type === 'dynamic' }
      const run = () => this.#execute(call, () => tool.execute?.(input, options as never))
      const place = this.#callIds.indexOf(toolCallId) + 1
      this.#emit({ type: 'tool', request: { toolName, toolCallId, place, execute: run }, settle })
      return resultOf(await unlessAborted(promise, this.#abort.signal))
    }
    return { ...this.callbacks.gated(tool), ...(tool.execute && { execute }) } as Tool
  }

  async #execute(call: object, execute: () => unknown): Promise<ToolOutcome> {
    const written: WrittenPart[] = []
    const write = (part: WrittenPart) => {
      keepPart(written, part)
      this.#emitChunk(part)
    }
    const show = (output: unknown = null) => {
      this.#abort.signal.throwIfAborted()
      const part = {
        ...call,
        type: 'tool-result',
        output: structuredClone(output),
        preliminary: true,
      }
      this.#writer.capture(this.#emitChunk, () =>
        this.#transforms.insert(part as TextStreamPart<ToolSet>),
      )
    }
    const outcome = await this.#writer.capture(write, () => outcomeOf(execute, show))
    // The error of an aborted tool is not its result, so another worker must run it again.
    if (!('output' in outcome)) this.#abort.signal.throwIfAborted()
    return written.length > 0 ? { ...outcome, written } : outcome
  }
}

/** Returns the error for a replay that does not arrive where the stored steps did. */
export function changedError(): Error {
  return new NonRetryableError(
    'the options or the tools of the answer have changed while it ran, so it cannot be continued: regenerate it',
  )
}

function callIdsIn(parts: readonly { readonly type: string; readonly toolCallId?: string }[]) {
  return parts.flatMap(({ toolCallId = '', type }) => (type === 'tool-call' ? toolCallId : []))
}

function isMark(part: object): boolean {
  return 'kind' in part && part.kind === END_OF_REPLY_KIND
}
