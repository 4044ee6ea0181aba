/**
 * Chooses the trace of one delivery of a run. Every generation of a run is the same message, and
 * only its history says which one this is. So the span begins when the worker has read that.
 */
import {
  hiddenField,
  type Tracer,
  type TraceSpan,
  traceKeyOfGeneration,
} from '../../core/base/index.ts'
import { endedWith, processSpan } from '../../core/client/traced-call.ts'
import type { QueuedMessage } from './queued-message.ts'

const traces = /* @__PURE__ */ hiddenField<object, RunTrace>()

export class RunTrace {
  /** It is set once the run has turned out to have continued as a new one. */
  key: string | undefined
  readonly #tracer: Tracer | undefined
  readonly #queue: string
  readonly #message: QueuedMessage
  #span: TraceSpan | undefined

  private constructor(tracer: Tracer | undefined, queue: string, message: QueuedMessage) {
    this.#tracer = tracer
    this.#queue = queue
    this.#message = message
  }

  /** Runs the handler of a delivery, and ends the span that {@link enter} has begun. */
  static around(
    tracer: Tracer | undefined,
    queue: string,
    message: QueuedMessage,
    handle: () => unknown,
  ): unknown {
    const trace = new RunTrace(tracer, queue, message)
    traces.set(message, trace)
    if (tracer === undefined) return handle()
    const handled = Promise.resolve(handle())
    const end = () => endedWith(trace.#span, handled)
    return handled.then(end, end)
  }

  /** Returns undefined if the whole run stays in the trace of its sender. */
  static of(message: object | undefined): RunTrace | undefined {
    return message && traces.get(message)
  }

  enter<T>(generation: number | undefined, work: () => T): T {
    if (generation)
      this.key = traceKeyOfGeneration(this.#queue, this.#message.messageId, generation)
    this.#span =
      this.#tracer && processSpan(this.#tracer, this.#queue, [this.#message], !!generation)
    return this.#span === undefined ? work() : this.#span.within(work)
  }
}
