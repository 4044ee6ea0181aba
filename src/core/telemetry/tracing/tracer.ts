/**
 * The tracer of one node. It records spans if there is a recorder, and otherwise only propagates
 * the context. If a caller requests reports of the work done, it collects them too, which needs no
 * recorder.
 *
 * Reports form a tree, like spans: work delegated to other nodes is reported inside the span that
 * delegated it. A node that works for another appends its reports to those it received, and sends
 * them all onward or back.
 */
import type {
  Clock,
  ErrorForms,
  SpanAttributes,
  SpanInit,
  TraceContext,
  Tracer,
  TraceSpan,
} from '../../base/index.ts'
import { isSampled, type TraceHop } from '../../wire/index.ts'
import { keptError, REDACTED } from '../errors/error-forms.ts'
import type { BaggageCarrier, RecordedSpan, SpanRecorder } from './recorder.ts'
import { createSpanClock } from './span-clock.ts'

export interface TracerDeps {
  readonly clock: Clock
  readonly errors?: ErrorForms
  /** Returns the node that is named in reports. */
  readonly node: () => string
  /** Called for each request. If it returns undefined, spans are not recorded. */
  readonly recorder: () => SpanRecorder | undefined
  /** Without a carrier, baggage is only passed on. */
  readonly carrier?: () => BaggageCarrier | undefined
}

const FAILURE_CHARACTERS_MAX = 2_000
const UNFINISHED = 'not finished'

export function createTracer({
  carrier = () => undefined,
  clock,
  errors = REDACTED,
  node,
  recorder,
}: TracerDeps): Tracer {
  const now = createSpanClock(clock)
  const deps = { carrier, clock, errors, node, now, recorder }
  return {
    begins: () => recorder()?.samples() === true,
    start(context, init) {
      const mayRecord = context === undefined || isSampled(context)
      if (!mayRecord && context.hops === undefined) return new UnrecordedSpan(context, deps)
      const baggage = context === undefined ? firstBaggage(init, carrier()) : context.baggage
      const startedAt = now()
      const span = mayRecord ? recorder()?.start(context, nameOf(init), init, startedAt) : undefined
      const recorded = span?.isRecording === true ? span : undefined
      if (recorded === undefined && context === undefined) {
        return (
          span &&
          new UnrecordedSpan(
            {
              traceparent: span.traceparent,
              tracestate: span.tracestate,
              baggage,
              hops: undefined,
            },
            deps,
          )
        )
      }
      return new Span(
        deps,
        init,
        recorded ?? (context as TraceContext),
        recorded,
        { baggage, hops: context?.hops },
        startedAt,
      )
    },
    note(hops, event) {
      const hop: TraceHop = {
        node: node(),
        event,
        subject: null,
        at: now(),
        took_ms: 0,
        error: null,
        attributes: {},
        hops: [],
      }
      return appended(hops, JSON.stringify(hop))
    },
  }
}

/**
 * A span of a trace that was not sampled. The decision is propagated, and also applies to the code
 * that does the work.
 */
class UnrecordedSpan implements TraceSpan {
  readonly context: TraceContext
  readonly #deps: SpanDeps

  constructor(context: TraceContext, deps: SpanDeps) {
    this.context = context
    this.#deps = deps
  }

  child(): TraceSpan {
    return this
  }

  within<T>(work: () => T): T {
    const recorder = this.#deps.recorder()
    const run = withBaggage(this.#deps, this.context.baggage, work)
    return recorder === undefined ? run() : recorder.within(this.context, run)
  }

  set(): void {}
  reported(): void {}
  fail(): void {}
  end(): void {}
}

function firstBaggage(init: SpanInit, carrier: BaggageCarrier | undefined): string | undefined {
  if (init.isSequel) return init.links?.[0]?.baggage ?? carrier?.active()
  return init.isDetached ? undefined : carrier?.active()
}

function withBaggage<T>(deps: SpanDeps, baggage: string | undefined, work: () => T): () => T {
  if (baggage === undefined) return work
  const carrier = deps.carrier()
  return carrier === undefined ? work : () => carrier.within(baggage, work)
}

interface SpanDeps extends Required<TracerDeps> {
  readonly now: () => number
}

class Span implements TraceSpan {
  readonly #deps: SpanDeps
  readonly #init: SpanInit
  readonly #place: Pick<TraceContext, 'traceparent' | 'tracestate'>
  readonly #recorded: RecordedSpan | undefined
  /** The reports received from earlier hops, or undefined if no reports were requested. */
  readonly #before: string | undefined
  readonly #baggage: string | undefined
  readonly #startedAt: number
  readonly #startedMs: number
  #attributes: SpanAttributes | undefined
  #children: (Span | string)[] | undefined
  #failure: string | undefined
  #hasErrorType = false
  #tookMs: number | undefined
  #reports: string | undefined

  constructor(
    deps: SpanDeps,
    init: SpanInit,
    place: Pick<TraceContext, 'traceparent' | 'tracestate'>,
    recorded: RecordedSpan | undefined,
    inherited: Pick<TraceContext, 'baggage' | 'hops'>,
    startedAt: number,
  ) {
    this.#deps = deps
    this.#init = init
    this.#place = place
    this.#recorded = recorded
    this.#before = inherited.hops
    this.#baggage = inherited.baggage
    this.#startedAt = startedAt
    this.#startedMs = deps.clock.monotonic()
    this.#attributes = init.attributes
  }

  get context(): TraceContext {
    return {
      traceparent: this.#place.traceparent,
      tracestate: this.#place.tracestate,
      baggage: this.#baggage,
      hops: this.#reports ?? this.#before,
    }
  }

  child(init: SpanInit): TraceSpan {
    const startedAt = this.#deps.now()
    const recorded =
      this.#recorded && this.#deps.recorder()?.start(this.#recorded, nameOf(init), init, startedAt)
    const child = new Span(
      this.#deps,
      init,
      recorded ?? this.#place,
      recorded,
      { baggage: this.#baggage, hops: this.#before === undefined ? undefined : '[]' },
      startedAt,
    )
    if (this.#before !== undefined) {
      this.#children ??= []
      this.#children.push(child)
    }
    return child
  }

  within<T>(work: () => T): T {
    const run = withBaggage(this.#deps, this.#baggage, work)
    if (this.#recorded !== undefined) return this.#recorded.within(run)
    const recorder = this.#deps.recorder()
    return recorder === undefined ? run() : recorder.within(this.#place, run)
  }

  set(attributes: SpanAttributes): void {
    this.#recorded?.set(attributes)
    this.#hasErrorType ||= 'error.type' in attributes
    if (this.#before !== undefined) this.#attributes = { ...this.#attributes, ...attributes }
  }

  reported(hops: string): void {
    if (this.#before === undefined || hops === '[]') return
    this.#children ??= []
    this.#children.push(hops.slice(1, -1))
  }

  fail(reason: string): void {
    this.#failure ??= keptError(this.#deps.errors, reason, FAILURE_CHARACTERS_MAX)
    // OpenTelemetry requires this attribute on a failed span, and defines the fallback value.
    if (!this.#hasErrorType) this.#recorded?.set({ 'error.type': '_OTHER' })
  }

  end(): void {
    if (this.#tookMs !== undefined) return
    const tookMs = this.#deps.clock.monotonic() - this.#startedMs
    this.#tookMs = tookMs
    this.#recorded?.end(this.#startedAt + tookMs / 1000, this.#failure)
    const before = this.#before
    if (before === undefined) return
    this.#reports = appended(before, this.#report())
    this.#children = undefined
  }

  /**
   * Returns this span as the JSON of a {@link TraceHop}, including both finished and unfinished
   * children.
   */
  #report(): string {
    const nowMs = this.#deps.clock.monotonic()
    const took = this.#tookMs ?? nowMs - this.#startedMs
    const own: Omit<TraceHop, 'hops'> = {
      node: this.#deps.node(),
      event: this.#init.event,
      subject: this.#init.subject ?? null,
      at: this.#startedAt,
      took_ms: Math.round(took * 1000) / 1000,
      error: this.#failure ?? (this.#tookMs === undefined ? UNFINISHED : null),
      attributes: this.#attributes ?? {},
    }
    const children = (this.#children ?? []).map((one) =>
      typeof one === 'string' ? one : one.#asChild(),
    )
    return `${JSON.stringify(own).slice(0, -1)},"hops":[${children.join()}]}`
  }

  #asChild(): string {
    return this.#reports?.slice(1, -1) ?? this.#report()
  }
}

/** Appends an element to a serialised JSON array. */
function appended(list: string, element: string): string {
  return `${list.slice(0, -1)}${list === '[]' ? '' : ','}${element}]`
}

function nameOf({ event, subject }: SpanInit): string {
  return subject === undefined ? event : `${event} ${subject}`
}
