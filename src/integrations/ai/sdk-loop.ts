/**
 * The AI SDK's own loop, which advances only when it is told to. It is one call of `streamText`,
 * so `stopWhen`, `prepareStep` and approvals work as they do without MPREG. Its model and its tools
 * are wrapped, so that it pauses before each model call, and again before that call's tools.
 */
import { setImmediate as nextTurn } from 'node:timers/promises'
import {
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
import type { AnswerOptions } from './chat-api.ts'
import type { Decisions } from './decisions.ts'
import { addPart, isWhole, type ModelPart, type ModelResponse, revived } from './model-reply.ts'
import { outcomeOf, resultOf, type ToolOutcome } from './tool-outcome.ts'

const STEPS_MAX = 20
const CALLBACK = /^(?:experimental_)?on[A-Z]/

/**
 * It follows the content of a reply through the SDK and the application's transforms, which may
 * delay that content. A ping is the one kind of part that leaves no trace in the result.
 */
const END_OF_REPLY = { type: 'ping', isEndOfReply: true } as const
/** The same, as a part for which `toUIMessageStream` has a chunk. */
const END_OF_REPLY_KIND = 'mpreg.end-of-reply'

export interface ToolRequest {
  readonly toolName: string
  readonly toolCallId: string
  /** The place of the call in its reply, from 1. It is 0 for a call that another tool makes. */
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

export class SdkLoop {
  /** While it is true, the application's callbacks are not called. */
  isMuted: boolean
  readonly decisions: Decisions
  readonly #abort = new AbortController()
  /** The events that no phase has taken yet. They are at most those of one model call. */
  readonly #events: LoopEvent[] = []
  #wake: (() => void) | undefined
  #modelRequest: ModelRequest | undefined
  /** Lets the SDK see that the latest model call has finished, so that it runs the tools. */
  #finishReply: (() => void) | undefined
  /** The ids of the tool calls in the latest reply. */
  #callIds: string[]
  /** The SDK goes on to end its step and its answer after an error, although a retry follows. */
  #hasFailed = false

  constructor(options: AnswerOptions, messages: ModelMessage[], decisions: Decisions) {
    this.decisions = decisions
    this.isMuted = decisions.isReplay
    const { stopWhen = isStepCount(STEPS_MAX) } = options
    const latest = messages.findLast(({ role }) => role === 'assistant')?.content
    this.#callIds = callIdsIn(typeof latest === 'object' ? latest : [])
    this.#stream(decisions.applyTo({ ...options, stopWhen }), messages).then(
      () => this.#emit({ type: 'ended' }),
      (error: unknown) => this.#emit({ type: 'failed', error }),
    )
  }

  /** Aborts the model and the tools. The present phase rejects. */
  abort(error: unknown): void {
    this.#events.length = 0
    this.#emit({ type: 'failed', error })
    this.#abort.abort(error)
  }

  /**
   * Makes the next model call, and writes its chunks.
   * @param stored The reply that stands in for the call.
   * @returns The whole reply. It rejects if the call fails or is cut off.
   */
  async runModel(write: WriteChunk, stored?: readonly ModelPart[]): Promise<ModelPart[]> {
    const reply: ModelPart[] = []
    for (;;) {
      const request = this.#modelRequest
      this.#modelRequest = undefined
      request?.respond(this.#respond(request, reply, stored))
      const event = await this.#next()
      if (event.type === 'chunk') await write(event.chunk)
      else if (event.type === 'replied') return reply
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
    while (isStepOpen || this.#modelRequest === undefined) {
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
    this.#events.push(event)
    this.#wake?.()
  }

  async #stream(options: AnswerOptions, messages: ModelMessage[]): Promise<void> {
    const { messageMetadata, sendReasoning = true, sendSources = false, ...others } = options
    const { prepareStep } = options
    const tools = options.tools && this.#pausingTools(options.tools)
    const { stream } = streamText({
      ...this.#muted(others),
      onError: async (event) => {
        this.#hasFailed ||= !this.#abort.signal.aborted
        if (!this.isMuted) await options.onError?.(event)
      },
      ...(tools && { tools }),
      messages,
      maxRetries: 0,
      abortSignal: this.#abort.signal,
      prepareStep: async (step) => {
        const prepared = await prepareStep?.(step)
        return { ...prepared, model: this.#pausingModel(prepared?.model ?? step.model) }
      },
    })
    const errors: unknown[] = []
    const chunks = toUIMessageStream({
      stream: stream.pipeThrough(watching(errors)),
      ...(tools && { tools }),
      sendReasoning,
      sendSources,
      messageMetadata: ({ part }) => (isEndOfReply(part) ? undefined : messageMetadata?.({ part })),
    })
    for await (const chunk of chunks) {
      if (chunk.type === 'error') throw errors[0]
      if (chunk.type === 'abort') throw new Error(`the AI SDK has given up: ${chunk.reason}`)
      if (chunk.type !== 'start')
        this.#emit(isEndOfReply(chunk) ? { type: 'replied' } : { type: 'chunk', chunk })
      // The run has already begun the message, with its id.
      else if (chunk.messageMetadata != null)
        this.#emit({
          type: 'chunk',
          chunk: { type: 'message-metadata', messageMetadata: chunk.messageMetadata },
        })
    }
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
    const response = stored ? { stream: stored.map(revived) } : await call()
    const stream = ReadableStream.from(this.#relay(response.stream, reply))
    return { ...response, stream }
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
    const entries = Object.entries(tools).map(([toolName, tool]) => {
      const execute = async (input: never, options: { readonly toolCallId: string }) => {
        const { toolCallId } = options
        const { promise, resolve: settle } = Promise.withResolvers<ToolOutcome>()
        const run = () => this.#execute(toolCallId, () => tool.execute?.(input, options as never))
        const place = this.#callIds.indexOf(toolCallId) + 1
        this.#emit({ type: 'tool', request: { toolName, toolCallId, place, execute: run }, settle })
        return resultOf(await promise)
      }
      return [toolName, { ...this.#muted(tool), ...(tool.execute && { execute }) }]
    })
    return Object.fromEntries(entries)
  }

  async #execute(toolCallId: string, execute: () => unknown): Promise<ToolOutcome> {
    const outcome = await outcomeOf(execute, (output = null) => {
      this.#abort.signal.throwIfAborted()
      const chunk = { type: 'tool-output-available', toolCallId, preliminary: true } as const
      this.#emit({ type: 'chunk', chunk: { ...chunk, output: structuredClone(output) } })
    })
    // The error of an aborted tool is not its result, so another worker must run it again.
    if (!('output' in outcome)) this.#abort.signal.throwIfAborted()
    return outcome
  }

  #muted<T extends object>(options: T): T {
    const isSilent = (name: string) => this.isMuted || (this.#hasFailed && !name.endsWith('Error'))
    const callbacks = Object.entries(options)
      .filter(([name, value]) => CALLBACK.test(name) && typeof value === 'function')
      .map(([name, call]) => [name, (event: unknown) => (isSilent(name) ? undefined : call(event))])
    return { ...options, ...Object.fromEntries(callbacks) }
  }
}

/** Returns the error for a replay that does not arrive where the stored steps did. */
export function changedError(): Error {
  return new NonRetryableError(
    'the options or the tools of the answer have changed while it ran, so it cannot be continued: regenerate it',
  )
}

/** Collects the errors, whose chunks have only a text, and makes the end of a reply visible. */
function watching(errors: unknown[]) {
  return new TransformStream<TextStreamPart<ToolSet>, TextStreamPart<ToolSet>>({
    transform(part, controller) {
      if (part.type === 'error') errors.push(part.error)
      controller.enqueue(
        'isEndOfReply' in part ? { type: 'custom', kind: END_OF_REPLY_KIND } : part,
      )
    },
  })
}

function callIdsIn(parts: readonly { readonly type: string; readonly toolCallId?: string }[]) {
  return parts.flatMap(({ toolCallId = '', type }) => (type === 'tool-call' ? toolCallId : []))
}

function isEndOfReply(part: object): boolean {
  return 'kind' in part && part.kind === END_OF_REPLY_KIND
}
