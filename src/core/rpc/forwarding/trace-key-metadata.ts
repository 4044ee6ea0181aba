/**
 * The trace of a call in the metadata between nodes: `"trace_keys":"KEY"`. A bundle has a key for
 * each of its calls, with spaces between them. Nodes that do not know the member pass it on unread.
 */
import { portableTraceKey, traceIdIn } from '../../base/index.ts'
import { type RawJson, traceContextIn } from '../../wire/index.ts'

const START = '"trace_keys":"'
const NO_KEYS: readonly string[] = []

/** Returns the member with a leading comma, or an empty string if there are no keys. */
export function traceKeysMember(keys: readonly string[]): string {
  return keys.length === 0 ? '' : `,${START}${keys.map(portableTraceKey).join(' ')}"`
}

/** Returns the keys of this many calls, or none if the metadata has another number of them. */
export function traceKeysIn({ text }: RawJson, count: number): readonly string[] {
  const at = text.lastIndexOf(START)
  if (at < 0) return NO_KEYS
  const start = at + START.length
  const keys = text.slice(start, text.indexOf('"', start)).split(' ', count + 1)
  return keys.length === count ? keys : NO_KEYS
}

/** A request of a Python node begins a trace of its own, unless it has a W3C trace context. */
export function traceKeyOfForwarded(metadata: RawJson, requestId: string): string {
  return (
    traceKeysIn(metadata, 1)[0] ?? traceIdIn(traceContextIn(metadata)?.traceparent) ?? requestId
  )
}
