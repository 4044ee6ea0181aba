/**
 * The trace context in frames. It consists of the W3C fields `traceparent`, `tracestate` and
 * `baggage` and, if requested, `trace_hops`, which holds the reports of the nodes visited so far.
 *
 * Between nodes, these fields are members of `headers.metadata`, which every implementation
 * forwards unchanged. In a client's request they are members of the frame, where unknown members
 * are ignored. In a publication they are message headers, so they reach the subscribers. A frame
 * without a trace context has none of them.
 */
import { copiedText, type TraceContext, traceIdIn } from '../base/index.ts'
import { RawJson, withMembers } from './codec/json.ts'
import { LayoutReader } from './codec/layout-reader.ts'

/** The report of one node or client about a traced call. */
export interface TraceHop {
  readonly node: string
  /** The kind of work: `request`, `command`, `call`, `forward`, `execute` or `return`. */
  readonly event: string
  /** The name of the function, or null if there were several. */
  readonly subject: string | null
  /** When the work began, in Unix seconds by the clock of `node`. */
  readonly at: number
  readonly took_ms: number
  /** The error, or null if the work succeeded. */
  readonly error: string | null
  readonly attributes: Readonly<Record<string, unknown>>
  /** The reports for the parts of this work. */
  readonly hops: readonly TraceHop[]
}

const PARENT = 'traceparent'
const HOPS = 'trace_hops'
/**
 * Matches metadata that contains only a traceparent, which is the usual case. Parsing it as JSON
 * would cost more than all other work for a trace.
 */
const ALONE = /^\{"traceparent":"([0-9a-f-]{55})"\}$/
/**
 * The maximum length of a tracestate. It is the minimum that the W3C specification asks
 * implementations to propagate.
 */
const TRACESTATE_CHARACTERS_MAX = 512
/** The W3C specification asks implementations to propagate baggage of up to this length. */
const BAGGAGE_CHARACTERS_MAX = 8_192
/**
 * The maximum total length of the hop reports, which take a few hundred characters per hop. Beyond
 * this limit the reports are dropped, but the message is not.
 */
const HOPS_CHARACTERS_MAX = 64 * 1024

/**
 * Reads the trace context from the members of a request or the headers of a publication. Returns
 * undefined if there is no valid one.
 */
export function traceContextOf(members: {
  readonly traceparent?: unknown
  readonly tracestate?: unknown
  readonly baggage?: unknown
  readonly trace_hops?: unknown
}): TraceContext | undefined {
  const { baggage, traceparent, tracestate, trace_hops: hops } = members
  if (typeof traceparent !== 'string' || traceIdIn(traceparent) === undefined) return undefined
  return {
    traceparent,
    tracestate: headerText(tracestate, TRACESTATE_CHARACTERS_MAX),
    baggage: headerText(baggage, BAGGAGE_CHARACTERS_MAX),
    hops: hopsText(hops),
  }
}

function headerText(value: unknown, charactersMax: number): string | undefined {
  const isValid = typeof value === 'string' && value.length <= charactersMax
  return isValid && /^[ -~]+$/.test(value) ? value : undefined
}

/**
 * Returns the hop reports as JSON text. The value `true` requests reports when there are none yet,
 * and becomes an empty list.
 */
function hopsText(hops: unknown): string | undefined {
  if (hops === true) return '[]'
  if (!Array.isArray(hops)) return undefined
  const text = JSON.stringify(hops)
  return text.length > HOPS_CHARACTERS_MAX ? '[]' : text
}

export function isSampled({ traceparent }: TraceContext): boolean {
  return (Number.parseInt(traceparent.slice(53, 55), 16) & 1) === 1
}

/** Reads the trace context from a message's metadata. */
export function traceContextIn(metadata: RawJson): TraceContext | undefined {
  const alone = ALONE.exec(metadata.text)
  if (alone !== null) return traceContextOf({ traceparent: copiedText(alone[1] as string) })
  if (!metadata.text.includes(PARENT)) return undefined
  return traceContextOf(membersOf(metadata))
}

/**
 * Returns the hop reports in a response's metadata as a JSON array, or undefined if there are none.
 */
export function traceHopsIn(metadata: RawJson): string | undefined {
  if (!metadata.text.includes(HOPS)) return undefined
  const { trace_hops: hops } = membersOf(metadata)
  return Array.isArray(hops) ? hopsText(hops) : undefined
}

function membersOf(metadata: RawJson): { readonly trace_hops?: unknown } {
  try {
    return (JSON.parse(metadata.text) as object | null) ?? {}
  } catch {
    return {}
  }
}

/**
 * Returns the metadata with its trace context replaced. All other members keep their original text.
 * @param metadata A JSON object.
 */
export function withTraceContext(
  metadata: RawJson,
  { baggage, hops, traceparent, tracestate }: TraceContext,
): RawJson {
  const state = tracestate === undefined ? undefined : JSON.stringify(tracestate)
  return withMembers(metadata, {
    [PARENT]: `"${traceparent}"`,
    tracestate: state,
    baggage: baggage && JSON.stringify(baggage),
    [HOPS]: hops,
  })
}

/** Builds the metadata of a response, which contains only the hop reports. */
export function metadataOfHops(hops: string): RawJson {
  return new RawJson(`{"trace_hops":${hops}}`)
}

/** Returns the trace members of a request frame as JSON text, each preceded by a comma. */
export function traceMembers({ baggage, hops, traceparent, tracestate }: TraceContext): string {
  const state = tracestate === undefined ? '' : `,"tracestate":${JSON.stringify(tracestate)}`
  const carried = baggage === undefined ? '' : `,"baggage":${JSON.stringify(baggage)}`
  return `,"traceparent":"${traceparent}"${state}${carried}${hops === undefined ? '' : ',"trace_hops":true'}`
}

/** Adds to a response the reports of all nodes that worked on the request. */
export function answerWithHops(answer: string, hops: string): string {
  return `${answer.slice(0, -1)},"trace":${hops}}`
}

/**
 * The trace of one call in a bundle. It holds the metadata that the call would have if it were sent
 * as a separate message.
 */
export interface BundledTrace {
  /** The zero-based index of the call in the bundle. */
  readonly call: number
  readonly command: string
  readonly metadata: RawJson
}

/**
 * Reads the traces from the metadata of a bundle with `count` calls. Invalid traces are skipped. If
 * there are more traces than calls, all are ignored.
 */
export function bundledTracesIn(metadata: RawJson, count: number): readonly BundledTrace[] {
  if (!metadata.text.startsWith(TRACES)) return NO_TRACES
  const laidOut = tracesAsPrinted(metadata.text)
  if (laidOut !== undefined) return laidOut.length > count ? NO_TRACES : laidOut
  const { traces } = membersOf(metadata) as { readonly traces?: unknown }
  if (!Array.isArray(traces) || traces.length > count) return NO_TRACES
  return traces.flatMap((one: { readonly [K in keyof BundledTrace]?: unknown } | null) => {
    const { call, command, metadata: own } = one ?? {}
    if (
      typeof call !== 'number' ||
      typeof command !== 'string' ||
      typeof own !== 'object' ||
      own === null ||
      Array.isArray(own)
    )
      return []
    return { call, command, metadata: new RawJson(JSON.stringify(own)) }
  })
}

/**
 * A fast path that reads traces in the layout that {@link metadataOfTraces} writes. Returns
 * undefined for any other layout, which may still be valid.
 */
function tracesAsPrinted(text: string): readonly BundledTrace[] | undefined {
  const reader = new LayoutReader(text)
  const traces: BundledTrace[] = []
  reader.pass(TRACES)
  do {
    reader.pass('{"call":')
    const call = reader.wholeOrNull() ?? -1
    reader.pass(',"command":"')
    const command = reader.text()
    reader.pass(',"metadata":')
    const metadata = reader.value('{')
    reader.pass('}')
    if (call < 0 || !ALONE.test(metadata.text)) reader.fail()
    traces.push({ call, command, metadata })
  } while (!reader.failed && reader.passes(','))
  reader.pass(']}')
  return reader.failed || reader.at !== text.length ? undefined : traces
}

/**
 * @param more Further members that apply to all calls of the bundle, as JSON text with a comma
 *   before each.
 */
export function metadataOfTraces(traces: readonly BundledTrace[], more = ''): RawJson {
  if (traces.length === 0) return more === '' ? NO_METADATA : new RawJson(`{${more.slice(1)}}`)
  const list = traces.map(
    ({ call, command, metadata }) =>
      `{"call":${call},"command":${JSON.stringify(command)},"metadata":${metadata.text}}`,
  )
  return new RawJson(`${TRACES}${list.join()}]${more}}`)
}

const NO_METADATA = /* @__PURE__ */ new RawJson('{}')
const TRACES = '{"traces":['
const NO_TRACES: readonly BundledTrace[] = /* @__PURE__ */ Object.freeze([])
