/** Changes the trace headers in the head of a request, unless that may break its signature. */
import type { TraceHeaders } from './trace-headers.ts'

/** Decides the headers of one request. */
export interface HeaderPolicy {
  /** Returns those of the given headers that are the application's own. */
  own(given: TraceHeaders): TraceHeaders
  /** Returns the headers to send. */
  sent(own: TraceHeaders): TraceHeaders
}

type Name = keyof TraceHeaders

const NAMES = ['traceparent', 'tracestate'] as const
const MENTION = /trace(?:parent|state)/i
const LINE = /\r\n(trace(?:parent|state)):[ \t]*([^\r]*)/gi
const SIGNATURE = /signature|signed|hmac/i
const NONE: TraceHeaders = {}

/**
 * Returns the text of an HTTP/1.1 head with the headers that the policy wants. Other lines, and
 * headers that do not change, keep their bytes and their places.
 * @param head It ends before the line break of its last header.
 */
export function editedHead(head: string, policy: HeaderPolicy): string {
  if (!MENTION.test(head)) return head + addedLines(NONE, policy.sent(NONE))
  const lines = [...head.matchAll(LINE)].map(([, name = '', value]) => [name.toLowerCase(), value])
  const given: TraceHeaders = Object.fromEntries(lines)
  if (Object.keys(given).length < lines.length) return head
  const wanted = wantedHeaders(given, head.replace(LINE, ''), policy)
  const kept = head.replace(LINE, (line, name: string, value: string) => {
    const next = wanted[name.toLowerCase() as Name]
    return next === undefined ? '' : line.slice(0, line.length - value.length) + next
  })
  return kept + addedLines(given, wanted)
}

/** Like {@link editedHead}, for the headers of an HTTP/2 request. */
export function editedFields(
  fields: Readonly<Record<string, unknown>>,
  policy: HeaderPolicy,
): Readonly<Record<string, unknown>> {
  const entries = Object.entries(fields)
  const isOfTrace = ([name]: [string, unknown]) => NAMES.includes(name.toLowerCase() as Name)
  const lines = entries.filter(isOfTrace).map(([name, value]) => [name.toLowerCase(), value])
  const given: TraceHeaders = Object.fromEntries(lines)
  const isRepeated = lines.some(([, value]) => typeof value !== 'string')
  if (isRepeated || Object.keys(given).length < lines.length) return fields
  const wanted = wantedHeaders(given, entries.filter((one) => !isOfTrace(one)).join('\n'), policy)
  if (NAMES.every((name) => wanted[name] === given[name])) return fields
  const edited = { ...fields }
  for (const name of NAMES) {
    const key = entries.find(([one]) => one.toLowerCase() === name)?.[0] ?? name
    if (wanted[name] === undefined) delete edited[key]
    else edited[key] = wanted[name]
  }
  return edited
}

/**
 * A signature names the headers that it covers, in another header or in the query, as in AWS
 * Signature Version 4 and RFC 9421. Others may be added. A private scheme may cover a header
 * without naming it, so a request that looks signed also keeps its own `tracestate` as it is.
 * @param rest All the rest of the head.
 */
function wantedHeaders(given: TraceHeaders, rest: string, policy: HeaderPolicy): TraceHeaders {
  if (MENTION.test(rest)) return given
  const own = policy.own(given)
  return own.tracestate !== undefined && SIGNATURE.test(rest) ? own : policy.sent(own)
}

function addedLines(given: TraceHeaders, wanted: TraceHeaders): string {
  const traceparent = given.traceparent === undefined ? wanted.traceparent : undefined
  const tracestate = given.tracestate === undefined ? wanted.tracestate : undefined
  return (
    (traceparent === undefined ? '' : `\r\ntraceparent: ${traceparent}`) +
    (tracestate === undefined ? '' : `\r\ntracestate: ${tracestate}`)
  )
}
