/**
 * The tracing interface for instrumented code. Each piece of work gets one {@link TraceSpan}, which
 * is a child of the span that caused it, on this node or another. The tracer decides where spans
 * are sent. Code that has no tracer, or gets no span from it, reports nothing and has no overhead.
 */

/**
 * The position of a piece of work in its trace, as sent on the wire. It consists of the W3C trace
 * context (https://www.w3.org/TR/trace-context/) and, if requested, the hop reports.
 */
export interface TraceContext {
  readonly traceparent: string
  readonly tracestate: string | undefined
  /** The application's W3C baggage, which nodes pass on without reading it. */
  readonly baggage?: string | undefined
  /**
   * The reports of what each node did, as a JSON array. Each node adds its own report to the reply.
   * Undefined if no reports were requested.
   */
  readonly hops: string | undefined
}

export type SpanKind = 'internal' | 'server' | 'client' | 'producer' | 'consumer'
export type SpanAttributes = Readonly<Record<string, string | number | boolean | readonly string[]>>

export interface SpanInit {
  /** The kind of work, from a small set of words such as `call` and `forward`. */
  readonly event: string
  /**
   * What the work acts on, such as the name of a function. Set it only if there are few distinct
   * values.
   */
  readonly subject?: string
  readonly kind: SpanKind
  readonly attributes?: SpanAttributes
  /** The trace contexts of other work whose results this work uses. */
  readonly links?: readonly TraceContext[]
  /** The id that a new trace should have, if the recorder lets the caller choose it. */
  readonly traceId?: string | undefined
  /** Without a parent, the span starts a new trace instead of joining the one that is active. */
  readonly isDetached?: boolean
  /** The detached span goes on with the work of its first link, and so keeps its baggage. */
  readonly isSequel?: boolean
}

/** A piece of work in progress. */
export interface TraceSpan {
  /**
   * The context to pass to work that this span causes. After the span has ended, the context also
   * includes the span's own report.
   */
  readonly context: TraceContext
  child(init: SpanInit): TraceSpan
  /**
   * Runs `work` with this span active, so that spans created by other instrumentation become its
   * children.
   */
  within<T>(work: () => T): T
  set(attributes: SpanAttributes): void
  /**
   * Adds the reports of other nodes about work that this span caused. `hops` must be a valid JSON
   * array.
   */
  reported(hops: string): void
  /** Marks the span as failed. Only the first reason is kept. */
  fail(reason: string): void
  /** Ends the span. Later calls have no effect. */
  end(): void
}

export interface Tracer {
  /**
   * Decides whether work that arrived without a trace context starts a new trace. It is called once
   * for each piece of work, before any other method.
   */
  begins(): boolean
  /**
   * Starts a span.
   * @param context The context of the parent work, or undefined to start a new trace.
   * @returns The span, or undefined if the work is neither recorded here nor propagated.
   */
  start(context: TraceContext | undefined, init: SpanInit): TraceSpan | undefined
  /**
   * Returns `hops` with one more report, for an event that happens now and has no duration.
   * @param hops The existing reports, as a JSON array.
   */
  note(hops: string, event: string): string
}
