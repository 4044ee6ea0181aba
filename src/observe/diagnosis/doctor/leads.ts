/**
 * Finds a lead for a problem in the application's own code or queries. Its statements are not
 * stored, but they often run in the nodes' database, which says what has changed there. Nothing
 * links the two but the time, so a lead is stated beside the problem, and never as its cause.
 */
import type { Finding } from '../../../core/telemetry/index.ts'

const LEADS: ReadonlySet<string | undefined> = new Set(['contention', 'scanned_rows'])
const CODES: ReadonlySet<string> = new Set([
  'function_failing',
  'function_timed_out',
  'work_failing',
  'work_slower',
  'work_stuck',
])
const KINDS: ReadonlySet<string | undefined> = new Set(['call', 'message', 'route', 'step'])
/** Slow statements can take this long to use up a pool, and only then does other work suffer. */
const TOGETHER_SECONDS = 60

export function leadsAmong(findings: Iterable<Finding>): Finding[] {
  return [...findings].filter(({ work }) => LEADS.has(work?.operation))
}

export function leadFor(finding: Finding, leads: readonly Finding[]): Finding | undefined {
  const { afterChange, code, effects = [], profile, since = 0, work } = finding
  const mayQuery = KINDS.has(work?.kind) || effects.some(({ fault }) => fault === 'statements')
  if (!CODES.has(code) || !mayQuery || profile !== undefined) return undefined
  // A chain that has reached its holder leaves nothing to guess.
  if (finding.waits?.is_cause && finding.waits.end !== 'edge') return undefined
  if (afterChange !== undefined && code === 'work_failing') return undefined
  return leads.find((one) => Math.abs((one.since ?? 0) - since) <= TOGETHER_SECONDS)
}

/** The detail of a lead is the end of its own chain of waits. */
export function leadText({ detail = '', summary }: Finding): string {
  return `Since about the same time, ${summary} ${detail}`.trim()
}
