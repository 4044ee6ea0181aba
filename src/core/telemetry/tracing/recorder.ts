/**
 * The interface through which the tracer records spans, in OpenTelemetry or another tracing
 * backend.
 */
import type { SpanInit, TraceContext } from '../../base/index.ts'

/** Reads and sets the baggage of the application's context. */
export interface BaggageCarrier {
  active(): string | undefined
  within<T>(baggage: string, work: () => T): T
}

export interface SpanRecorder {
  /** Returns whether to start a trace for work that has no trace context. */
  samples(): boolean
  /**
   * Starts a span.
   * @param parent If undefined, the span starts a new trace, unless the surrounding code has an
   *   active one.
   * @param at The start time, in Unix seconds.
   * @returns The span, or undefined if it is not recorded and other nodes need not be told.
   */
  start(
    parent: TraceContext | RecordedSpan | undefined,
    name: string,
    init: SpanInit,
    at: number,
  ): RecordedSpan | undefined
  /**
   * Runs work in the context of an unrecorded trace, so that code inside it does not start a new
   * trace.
   */
  within<T>(context: Pick<TraceContext, 'traceparent' | 'tracestate'>, work: () => T): T
}

export interface RecordedSpan {
  /** False if the span was not sampled. */
  readonly isRecording: boolean
  readonly traceparent: string
  readonly tracestate: string | undefined
  within<T>(work: () => T): T
  set(attributes: NonNullable<SpanInit['attributes']>): void
  /**
   * @param at The end time, in Unix seconds.
   * @param failure The error message, or undefined on success.
   */
  end(at: number, failure: string | undefined): void
}
