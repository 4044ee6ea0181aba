/**
 * Records spans as OTLP JSON (https://opentelemetry.io/docs/specs/otlp/#json-protobuf-encoding). A
 * node with a collector records spans itself, because an SDK and its exporter cost about three
 * times as much per span.
 *
 * When few calls are traced, the tracing code runs cold and is many times slower than in a hot
 * loop. As little as possible is therefore done during a call: ids are generated on first use, and
 * spans are serialised in batches.
 */
import type { SpanContext } from '@opentelemetry/api'
import {
  hasOpenTelemetryContext,
  type Random,
  type SpanAttributes,
  type SpanInit,
  type SpanKind,
  type TraceContext,
  withSpansAllowed,
} from '../../base/index.ts'
import { quoted } from '../../wire/index.ts'
import type { OpenTelemetryApi } from './open-telemetry.ts'
import type { RecordedSpan, SpanRecorder } from './recorder.ts'

export interface OtlpRecorderOptions {
  /** Used to join the application's own traces in this process, if it has any. */
  readonly api: Pick<OpenTelemetryApi, 'context' | 'trace'>
  readonly random: Pick<Random, 'bytes'>
  /** Decides whether to start a new trace. */
  readonly samples: () => boolean
  readonly onEnd: (span: EndedSpan) => void
}

export interface EndedSpan {
  /** Returns the span as OTLP JSON. */
  text(): string
}

/** The values of `Span.SpanKind` in OTLP. */
const KINDS: Readonly<Record<SpanKind, number>> = {
  internal: 1,
  server: 2,
  client: 3,
  producer: 4,
  consumer: 5,
}
/**
 * The OTLP `SpanFlags` beyond the trace flags: whether it is known if the parent is remote, and
 * whether it is.
 */
const PARENT_KNOWN = 0x100
const PARENT_REMOTE = 0x200
const SAMPLED = 1
const STATUS_ERROR = 2
/** Number of random bytes generated at once for ids. */
const ID_POOL_BYTES = 4_096
/** Maximum length of the failure message in a span. */
const FAILURE_CHARACTERS_MAX = 4_096

export function createOtlpRecorder(options: OtlpRecorderOptions): SpanRecorder {
  return new OtlpRecorder(options)
}

class OtlpRecorder implements SpanRecorder {
  readonly samples: () => boolean
  readonly onEnd: (span: EndedSpan) => void
  /** Generates a hexadecimal id of the given number of bytes. */
  readonly newId: (bytes: number) => string
  readonly #api: OtlpRecorderOptions['api']

  constructor({ api, onEnd, random, samples }: OtlpRecorderOptions) {
    this.samples = samples
    this.onEnd = onEnd
    this.newId = createIds(random)
    this.#api = api
  }

  start(
    parent: TraceContext | RecordedSpan | undefined,
    name: string,
    init: SpanInit,
    at: number,
  ): RecordedSpan | undefined {
    const place = this.#placeUnder(parent, init)
    return place && new OtlpSpan(this, place, name, init, at)
  }

  within<T>(unrecorded: TraceContext, work: () => T): T {
    if (!hasOpenTelemetryContext()) return work()
    const { parentId: spanId, traceId } = idsIn(unrecorded)
    return this.withSpan({ traceId, spanId, traceFlags: 0, isRemote: true }, work)
  }

  /** Runs `work` so that the application's spans inside it become children of `span`. */
  withSpan<T>(span: SpanContext, work: () => T): T {
    const { context, trace } = this.#api
    return context.with(trace.setSpanContext(withSpansAllowed(context.active()), span), work)
  }

  /** Returns the position of a new span in its trace, or undefined if that trace is not sampled. */
  #placeUnder(
    parent: TraceContext | RecordedSpan | undefined,
    { isSequel }: SpanInit,
  ): SpanPosition | undefined {
    if (parent instanceof OtlpSpan) {
      return {
        traceId: parent.traceId,
        parentId: parent.spanId,
        tracestate: parent.tracestate,
        flags: PARENT_KNOWN | SAMPLED,
      }
    }
    if (parent !== undefined) {
      return {
        ...idsIn(parent),
        tracestate: parent.tracestate,
        flags: PARENT_KNOWN | PARENT_REMOTE | SAMPLED,
      }
    }
    const { context, trace } = this.#api
    const around =
      hasOpenTelemetryContext() && !isSequel ? trace.getSpanContext(context.active()) : undefined
    if (around !== undefined && (around.traceFlags & SAMPLED) === 0) return undefined
    return {
      traceId: around?.traceId,
      parentId: around?.spanId,
      tracestate: around?.traceState?.serialize(),
      flags: PARENT_KNOWN | SAMPLED,
    }
  }
}

class OtlpSpan implements RecordedSpan {
  readonly isRecording = true
  #spanId: string | undefined
  #endedAt = 0
  #failure: string | undefined
  readonly #place: SpanPosition
  readonly #name: string
  readonly #init: SpanInit
  readonly #startedAt: number
  #attributes: SpanAttributes | undefined

  readonly #recorder: OtlpRecorder

  constructor(
    recorder: OtlpRecorder,
    place: SpanPosition,
    name: string,
    init: SpanInit,
    at: number,
  ) {
    this.#recorder = recorder
    this.#place = place
    this.#name = name
    this.#init = init
    this.#attributes = init.attributes
    this.#startedAt = at
  }

  get spanId(): string {
    this.#spanId ??= this.#recorder.newId(8)
    return this.#spanId
  }

  get traceId(): string {
    this.#place.traceId ??= this.#init.traceId ?? this.#recorder.newId(16)
    return this.#place.traceId
  }

  get traceparent(): string {
    return `00-${this.traceId}-${this.spanId}-01`
  }

  get tracestate(): string | undefined {
    return this.#place.tracestate
  }

  within<T>(work: () => T): T {
    if (!hasOpenTelemetryContext()) return work()
    const own: SpanContext = { traceId: this.traceId, spanId: this.spanId, traceFlags: SAMPLED }
    return this.#recorder.withSpan(own, work)
  }

  set(attributes: SpanAttributes): void {
    this.#attributes = { ...this.#attributes, ...attributes }
  }

  end(at: number, failure: string | undefined): void {
    this.#endedAt = at
    this.#failure = failure
    this.#recorder.onEnd(this)
  }

  text(): string {
    const { flags, parentId, tracestate } = this.#place
    const { kind, links } = this.#init
    const failure = this.#failure
    // The name of an HTTP server's span ends in its route, which is known only late.
    const route = this.#attributes?.['http.route']
    const name = route === undefined ? this.#name : `${this.#name} ${route}`
    let text = `{"traceId":"${this.traceId}","spanId":"${this.spanId}"`
    if (parentId !== undefined) text += `,"parentSpanId":"${parentId}"`
    if (tracestate !== undefined) text += `,"traceState":${quoted(tracestate)}`
    text += `,"flags":${flags},"name":${quoted(name)},"kind":${KINDS[kind]}`
    text += `,"startTimeUnixNano":"${nanoseconds(this.#startedAt)}","endTimeUnixNano":"${nanoseconds(this.#endedAt)}"`
    text += `,"attributes":${attributesText(this.#attributes)}`
    if (links !== undefined && links.length > 0) text += `,"links":[${links.map(linkText).join()}]`
    text +=
      failure === undefined
        ? ',"status":{}}'
        : `,"status":{"code":${STATUS_ERROR},"message":${quoted(failure.slice(0, FAILURE_CHARACTERS_MAX))}}}`
    return text
  }
}

/** The position of a span in its trace. */
interface SpanPosition {
  /** Undefined for a new trace whose id has not been generated yet. */
  traceId: string | undefined
  readonly parentId: string | undefined
  readonly tracestate: string | undefined
  readonly flags: number
}

/**
 * Returns the text that goes before and after the comma-separated spans in a request to a
 * collector.
 */
export function otlpRequestAround(
  resource: SpanAttributes,
  scope: { readonly name: string; readonly version: string },
): { readonly head: string; readonly tail: string } {
  const by = `{"name":${quoted(scope.name)},"version":${quoted(scope.version)}}`
  const head = `{"resourceSpans":[{"resource":{"attributes":${attributesText(resource)}},"scopeSpans":[{"scope":${by},"spans":[`
  return { head, tail: ']}]}]}' }
}

/** @param attributes Their keys come from this code base, so they are not escaped. */
function attributesText(attributes: SpanAttributes | undefined): string {
  let text = ''
  for (const key in attributes)
    text += `${text === '' ? '' : ','}{"key":"${key}","value":${valueText(attributes[key] as SpanAttributes[string])}}`
  return `[${text}]`
}

function valueText(value: SpanAttributes[string]): string {
  if (typeof value === 'string') return `{"stringValue":${quoted(value)}}`
  if (typeof value === 'boolean') return `{"boolValue":${value}}`
  if (typeof value === 'object') return `{"arrayValue":{"values":[${value.map(valueText).join()}]}}`
  if (Number.isInteger(value)) return `{"intValue":"${value}"}`
  return `{"doubleValue":${Number.isFinite(value) ? value : `"${value}"`}}`
}

function linkText(link: TraceContext): string {
  const { parentId, traceId } = idsIn(link)
  const state = link.tracestate === undefined ? '' : `,"traceState":${quoted(link.tracestate)}`
  return `{"traceId":"${traceId}","spanId":"${parentId}"${state},"flags":${PARENT_KNOWN | SAMPLED}}`
}

function idsIn({ traceparent }: Pick<TraceContext, 'traceparent'>): {
  readonly traceId: string
  readonly parentId: string
} {
  return { traceId: traceparent.slice(3, 35), parentId: traceparent.slice(36, 52) }
}

/**
 * Returns a generator of hexadecimal ids of a given number of bytes. All-zero ids are invalid and
 * are skipped.
 */
function createIds(random: Pick<Random, 'bytes'>): (bytes: number) => string {
  let pool = Buffer.alloc(0)
  let used = 0
  return (bytes) => {
    for (;;) {
      if (used + bytes > pool.length) {
        pool = Buffer.from(random.bytes(ID_POOL_BYTES))
        used = 0
      }
      used += bytes
      const id = pool.toString('hex', used - bytes, used)
      if (/[^0]/.test(id)) return id
    }
  }
}

/**
 * Converts Unix seconds to nanoseconds. The result is a string, because it exceeds the precision of
 * a number.
 */
function nanoseconds(seconds: number): string {
  const whole = Math.floor(seconds)
  return `${whole}${String(Math.floor((seconds - whole) * 1e9)).padStart(9, '0')}`
}
