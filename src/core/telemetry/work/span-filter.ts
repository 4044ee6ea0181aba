/** Judges kept spans: their outcome, and whether they match the filter of a search or a tap. */
import {
  type KeptSpan,
  type TraceFilter,
  type TraceOutcome,
  type WorkSubject,
  workflowOfQueue,
} from '../../wire/index.ts'

/** Faster work is never an example of slowness. */
export const EXAMPLE_MS_MIN = 10
/** A call that takes this long is listed as slow, unless its function waits by design. */
export const SLOW_CALL_MS = 1_000
const SLOW_FACTOR = 3

/** Until a node knows the usual duration of some work, only a fixed limit applies. */
export function isSlow(ms: number, usualMs: number | undefined): boolean {
  return (
    ms >= (usualMs === undefined ? SLOW_CALL_MS : Math.max(EXAMPLE_MS_MIN, SLOW_FACTOR * usualMs))
  )
}

export function outcomeOfSpan(span: KeptSpan): TraceOutcome {
  if (span.error !== '') return span.is_refused ? 'refused' : 'failed'
  if (span.is_abandoned) return 'abandoned'
  return isSlow(span.ms, span.usual_ms) ? 'slow' : 'ok'
}

/** A search for slow work also finds the slow requests whose client has given up. */
function hasOutcome(span: KeptSpan, outcomes: readonly TraceOutcome[]): boolean {
  const outcome = outcomeOfSpan(span)
  const isAlsoSlow = outcome === 'abandoned' && isSlow(span.ms, span.usual_ms)
  return outcomes.includes(outcome) || (isAlsoSlow && outcomes.includes('slow'))
}

/** Operators know a delivery of a run by its workflow, and not by its queue. */
export function shownSubject({ kind, name }: WorkSubject): WorkSubject {
  const workflow = kind === 'message' ? workflowOfQueue(name) : undefined
  return workflow === undefined ? { kind, name } : { kind: 'run', name: workflow }
}

/** The name of a workflow also selects its steps. An empty list selects all work. */
export function hasName(subject: WorkSubject, patterns: readonly string[]): boolean {
  if (patterns.length === 0) return true
  const { kind, name } = shownSubject(subject)
  const names = [name, subject.name, ...(kind === 'step' ? name.split('/', 1) : [])]
  return patterns.some((pattern) => names.some((one) => fits(one, pattern.split('*'))))
}

/** Like {@link hasName}, but a host or a summary also selects the work that made such a request. */
export function isNamed({ steps, subject }: KeptSpan, patterns: readonly string[]): boolean {
  if (hasName(subject, patterns)) return true
  const requests = [...steps, ...(steps.at(-1)?.unlisted ?? [])]
  const names = requests.flatMap(({ name, summary }) => (summary ? [name, summary] : []))
  return patterns.some((pattern) => names.some((one) => fits(one, pattern.split('*'))))
}

/**
 * Applies all of a filter but its names, nodes and clusters.
 * @param span It must be in the form that the reader may see, or a filter would reveal the rest.
 */
export function matchesFilter(span: KeptSpan, filter: TraceFilter): boolean {
  const { attributes, error, outcomes, releases, since = 0, slowerThanMs = -1, until } = filter
  return (
    span.ms > slowerThanMs &&
    span.at + span.ms / 1000 >= since &&
    (until === undefined || span.at <= until) &&
    (outcomes.length === 0 || hasOutcome(span, outcomes)) &&
    (releases.length === 0 || releases.includes(span.release ?? '')) &&
    (error === undefined || span.error.toLowerCase().includes(error.toLowerCase())) &&
    attributes.every(
      ([name, value]) =>
        Object.hasOwn(span.attributes ?? {}, name) && String(span.attributes?.[name]) === value,
    )
  )
}

/** @param parts The texts between the asterisks of a pattern. */
function fits(name: string, [first = '', ...rest]: readonly string[]): boolean {
  const last = rest.pop()
  if (last === undefined) return name === first
  let at = first.length
  for (const part of rest) {
    const found = name.indexOf(part, at)
    if (found < 0) return false
    at = found + part.length
  }
  return name.startsWith(first) && name.endsWith(last) && at <= name.length - last.length
}
