/**
 * Trace context in frames: `traceparent` and `tracestate` as W3C has them, and `trace_hops`, the
 * reports of the nodes passed so far, if they were requested.
 *
 * Between nodes they are members of `headers.metadata`, which every implementation passes on
 * unread. In a client's request they are members of the frame, where unknown ones are ignored. In a
 * publication they are headers of the message, which reach its subscribers. A frame without a
 * context has none of them.
 */
import { copiedText, type TraceContext } from '../base/index.ts'
import { RawJson, withMembers } from './codec/json.ts'
import { LayoutReader } from './codec/layout-reader.ts'

/** The report of one node or client about a traced call. */
export interface TraceHop {
  readonly node: string
  /** `request`, `command`, `call`, `forward`, `execute`, `return`. */
  readonly event: string
  /** The function; null if there were several. */
  readonly subject: string | null
  /** When it began, Unix seconds by the clock of `node`. */
  readonly at: number
  readonly took_ms: number
  /** Null: it succeeded. */
  readonly error: string | null
  readonly attributes: Readonly<Record<string, unknown>>
  /** The parts of that work. */
  readonly hops: readonly TraceHop[]
}

const PARENT = 'traceparent'
const HOPS = 'trace_hops'
/**
 * As a rule these metadata contain only a traceparent; parsing them would cost more than all other
 * work for a trace.
 */
const ALONE = /^\{"traceparent":"([0-9a-f-]{55})"\}$/
/** Version, trace id, span id, flags. Version 00 has exactly these; later ones may have more. */
const TRACEPARENT =
  /^(?!ff|00-.{52}.)[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}(?:-[\w.~-]*)?$/
const TRACEPARENT_CHARACTERS_MAX = 128
/** The least length that W3C asks to pass on. */
const TRACESTATE_CHARACTERS_MAX = 512
/**
 * Reports take a few hundred characters a hop. Beyond this limit they are dropped, not the message.
 */
const HOPS_CHARACTERS_MAX = 64 * 1024

/**
 * The context among the members of a request, or the headers of a publication; undefined without a
 * valid one.
 */
export function traceContextOf(members: {
  readonly traceparent?: unknown
  readonly tracestate?: unknown
  readonly trace_hops?: unknown
}): TraceContext | undefined {
  const { traceparent, tracestate, trace_hops: hops } = members
  if (
    traceparent === undefined ||
    typeof traceparent !== 'string' ||
    traceparent.length > TRACEPARENT_CHARACTERS_MAX
  )
    return undefined
  if (!TRACEPARENT.test(traceparent)) return undefined
  return {
    traceparent,
    tracestate: typeof tracestate === 'string' && isStateText(tracestate) ? tracestate : undefined,
    hops: hopsText(hops),
  }
}

function isStateText(text: string): boolean {
  return text.length > 0 && text.length <= TRACESTATE_CHARACTERS_MAX && /^[ -~]+$/.test(text)
}

/** True asks for reports before there are any. */
function hopsText(hops: unknown): string | undefined {
  if (hops === true) return '[]'
  if (!Array.isArray(hops)) return undefined
  const text = JSON.stringify(hops)
  return text.length > HOPS_CHARACTERS_MAX ? '[]' : text
}

export function isSampled({ traceparent }: TraceContext): boolean {
  return (Number.parseInt(traceparent.slice(53, 55), 16) & 1) === 1
}

/** The context in the metadata of a message. */
export function traceContextIn(metadata: RawJson): TraceContext | undefined {
  const alone = ALONE.exec(metadata.text)
  if (alone !== null) return traceContextOf({ traceparent: copiedText(alone[1] as string) })
  if (!metadata.text.includes(PARENT)) return undefined
  return traceContextOf(membersOf(metadata))
}

/** The reports in the metadata of an answer, as a JSON list; undefined without any. */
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
 * The metadata with this context in place of another, and everything else in it as it came.
 * @param metadata JSON object
 */
export function withTraceContext(
  metadata: RawJson,
  { hops, traceparent, tracestate }: TraceContext,
): RawJson {
  const state = tracestate === undefined ? undefined : JSON.stringify(tracestate)
  return withMembers(metadata, { [PARENT]: `"${traceparent}"`, tracestate: state, [HOPS]: hops })
}

/** Metadata of an answer: the reports alone. */
export function metadataOfHops(hops: string): RawJson {
  return new RawJson(`{"trace_hops":${hops}}`)
}

/** Members of a request frame, each with a comma before it. */
export function traceMembers({ hops, traceparent, tracestate }: TraceContext): string {
  const state = tracestate === undefined ? '' : `,"tracestate":${JSON.stringify(tracestate)}`
  return `,"traceparent":"${traceparent}"${state}${hops === undefined ? '' : ',"trace_hops":true'}`
}

/** The answer to a request, with the reports of all nodes that worked on it. */
export function answerWithHops(answer: string, hops: string): string {
  return `${answer.slice(0, -1)},"trace":${hops}}`
}

/** The trace of one call in a bundle: the metadata that it would have in a message of its own. */
export interface BundledTrace {
  /** Its place in the bundle, from 0. */
  readonly call: number
  readonly command: string
  readonly metadata: RawJson
}

/**
 * The traced calls of a bundle of `count` calls, from its metadata. Invalid ones are left out; if
 * there are more than calls, all are.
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
 * Reads contexts as {@link metadataOfTraces} prints them; undefined: they have another layout,
 * which is valid too.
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

/** @param more members about all calls of the bundle, each with a comma before it */
export function metadataOfTraces(traces: readonly BundledTrace[], more = ''): RawJson {
  if (traces.length === 0) return more === '' ? NO_METADATA : new RawJson(`{${more.slice(1)}}`)
  const list = traces.map(
    ({ call, command, metadata }) =>
      `{"call":${call},"command":${JSON.stringify(command)},"metadata":${metadata.text}}`,
  )
  return new RawJson(`${TRACES}${list.join()}]${more}}`)
}

const NO_METADATA = new RawJson('{}')
const TRACES = '{"traces":['
const NO_TRACES: readonly BundledTrace[] = Object.freeze([])
