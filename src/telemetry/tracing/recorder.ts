/** Where spans are recorded, to the tracer: OpenTelemetry, or whatever else knows traces. */
import type { SpanInit, TraceContext } from '../../base/index.ts'

/** Reads and sets the baggage of the application's context. */
export interface BaggageCarrier {
  active(): string | undefined
  within<T>(baggage: string, work: () => T): T
}

export interface SpanRecorder {
  /** Whether a trace begins with work that has no context. */
  samples(): boolean
  /**
   * @param parent undefined: it begins a trace, unless code around it is at work on one
   * @param at Unix seconds
   * @returns undefined: it is not recorded, and other nodes need not know
   */
  start(
    parent: TraceContext | RecordedSpan | undefined,
    name: string,
    init: SpanInit,
    at: number,
  ): RecordedSpan | undefined
  /** Does work for a trace that is not recorded, so that code within it begins none of its own. */
  within<T>(context: Pick<TraceContext, 'traceparent' | 'tracestate'>, work: () => T): T
}

export interface RecordedSpan {
  /** False: it was decided not to record this one. */
  readonly isRecording: boolean
  readonly traceparent: string
  readonly tracestate: string | undefined
  within<T>(work: () => T): T
  set(attributes: NonNullable<SpanInit['attributes']>): void
  /**
   * @param at Unix seconds
   * @param failure undefined: it succeeded
   */
  end(at: number, failure: string | undefined): void
}
