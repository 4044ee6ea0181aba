/**
 * Records spans through the OpenTelemetry API. The API is passed in, so that a process without an
 * SDK does not have to load it.
 */
import type {
  Span as ApiSpan,
  Tracer as ApiTracer,
  Attributes,
  Context,
  HrTime,
  SpanContext,
} from '@opentelemetry/api'
import {
  hasOpenTelemetryContext,
  type SpanInit,
  type SpanKind,
  type TraceContext,
  withSpansAllowed,
} from '../../base/index.ts'
import type { RecordedSpan, SpanRecorder } from './recorder.ts'

/** The parts of `@opentelemetry/api` that are used. */
export type OpenTelemetryApi = Pick<
  typeof import('@opentelemetry/api'),
  | 'ROOT_CONTEXT'
  | 'context'
  | 'trace'
  | 'createTraceState'
  | 'SpanKind'
  | 'SpanStatusCode'
  | 'isSpanContextValid'
>

export interface OpenTelemetryOptions {
  readonly api: OpenTelemetryApi
  readonly tracer: ApiTracer
  /** Decides whether to start a new trace. By default, the SDK's sampler decides. */
  readonly samples?: () => boolean
}

export function createOpenTelemetryRecorder({
  api,
  samples = () => true,
  tracer,
}: OpenTelemetryOptions): SpanRecorder {
  const { ROOT_CONTEXT, SpanStatusCode, context, createTraceState, trace } = api
  const kinds: Readonly<Record<SpanKind, number>> = {
    internal: api.SpanKind.INTERNAL,
    server: api.SpanKind.SERVER,
    client: api.SpanKind.CLIENT,
    producer: api.SpanKind.PRODUCER,
    consumer: api.SpanKind.CONSUMER,
  }

  const active = (): Context => withSpansAllowed(context.active())

  function spanContextOf(
    { traceparent, tracestate }: Pick<TraceContext, 'traceparent' | 'tracestate'>,
    isRemote: boolean,
  ): SpanContext {
    return {
      traceId: traceparent.slice(3, 35),
      spanId: traceparent.slice(36, 52),
      traceFlags: Number.parseInt(traceparent.slice(53, 55), 16),
      isRemote,
      ...(tracestate !== undefined && { traceState: createTraceState(tracestate) }),
    }
  }

  class Recorded implements RecordedSpan {
    readonly span: ApiSpan
    readonly isRecording: boolean
    readonly traceparent: string
    readonly tracestate: string | undefined

    constructor(span: ApiSpan) {
      this.span = span
      this.isRecording = span.isRecording()
      const { spanId, traceFlags, traceId, traceState } = span.spanContext()
      this.traceparent = `00-${traceId}-${spanId}-${traceFlags.toString(16).padStart(2, '0')}`
      this.tracestate = traceState?.serialize() || undefined
    }

    within<T>(work: () => T): T {
      return !hasOpenTelemetryContext()
        ? work()
        : context.with(trace.setSpan(active(), this.span), work)
    }

    set(attributes: NonNullable<SpanInit['attributes']>): void {
      this.span.setAttributes(attributes as Attributes)
    }

    end(at: number, failure: string | undefined): void {
      if (failure !== undefined)
        this.span.setStatus({ code: SpanStatusCode.ERROR, message: failure })
      this.span.end(hrTime(at))
    }
  }

  function contextOf(parent: TraceContext | RecordedSpan | undefined): Context {
    if (parent === undefined) return active()
    if (parent instanceof Recorded) return trace.setSpan(ROOT_CONTEXT, parent.span)
    return trace.setSpanContext(ROOT_CONTEXT, spanContextOf(parent, true))
  }

  return {
    samples,
    start(parent, name, { attributes, isDetached, kind, links = [] }, at) {
      const span = tracer.startSpan(
        name,
        {
          kind: kinds[kind],
          startTime: hrTime(at),
          attributes: (attributes ?? {}) as Attributes,
          links: links.map((link) => ({ context: spanContextOf(link, false) })),
        },
        parent === undefined && isDetached ? ROOT_CONTEXT : contextOf(parent),
      )
      // Without a working SDK, the API returns spans that have no ids.
      return api.isSpanContextValid(span.spanContext()) ? new Recorded(span) : undefined
    },
    within(unrecorded, work) {
      return hasOpenTelemetryContext()
        ? context.with(trace.setSpanContext(active(), spanContextOf(unrecorded, true)), work)
        : work()
    },
  }
}

/** Converts Unix seconds to a pair of seconds and nanoseconds. */
function hrTime(seconds: number): HrTime {
  const whole = Math.floor(seconds)
  return [whole, Math.round((seconds - whole) * 1e9)]
}
