/**
 * Tracing, as seen by the code that does the work: one {@link TraceSpan} for each piece of work,
 * each a child of its cause, here or on another node. The tracer decides where spans go. Code
 * without a tracer, or without a span from it, reports nothing and pays nothing.
 */

/**
 * The position of a piece of work in its trace, as it is sent: W3C trace context
 * (https://www.w3.org/TR/trace-context/), and whether reports are requested.
 */
export interface TraceContext {
  readonly traceparent: string
  readonly tracestate: string | undefined
  /**
   * Reports of what each node did, as a JSON list; each node adds its own to the answer. Undefined:
   * no reports were requested.
   */
  readonly hops: string | undefined
}

export type SpanKind = 'internal' | 'server' | 'client' | 'producer' | 'consumer'
export type SpanAttributes = Readonly<Record<string, string | number | boolean | readonly string[]>>

export interface SpanInit {
  /** The kind of work, one of few words: `call`, `forward`. */
  readonly event: string
  /** Its object, if there are few different names: a function. */
  readonly subject?: string
  readonly kind: SpanKind
  readonly attributes?: SpanAttributes
  /** Work whose results this one uses. */
  readonly links?: readonly TraceContext[]
}

/** A piece of work in progress. */
export interface TraceSpan {
  /** The context for work that this one causes; after its end, with its own report added. */
  readonly context: TraceContext
  child(init: SpanInit): TraceSpan
  /** Runs the work so that spans created by other means become its children. */
  within<T>(work: () => T): T
  set(attributes: SpanAttributes): void
  /** Adds the reports of other nodes about work it caused: a JSON list, which must be one. */
  reported(hops: string): void
  /** Marks it as failed; the first reason counts. */
  fail(reason: string): void
  /** Only the first call counts. */
  end(): void
}

export interface Tracer {
  /**
   * Whether work that came without a context begins a trace: called once for each piece of work,
   * before anything else.
   */
  begins(): boolean
  /**
   * Undefined: neither recorded here nor passed on.
   * @param context of the work this belongs to; undefined: it begins a trace
   */
  start(context: TraceContext | undefined, init: SpanInit): TraceSpan | undefined
  /**
   * The reports plus one for an event that happens now and has no duration.
   * @param hops JSON list
   */
  note(hops: string, event: string): string
}
