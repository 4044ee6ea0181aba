/** Says what a run waits for, so that operators can see it while the run is suspended. */
import { RUN_WAIT_NAMES_MAX, type RunWait } from '../wire/browser.ts'
import type { OpenStep } from './open-step.ts'

/** Of waits that began together, the first of these kinds says most. A timer is often a timeout. */
const KINDS: readonly RunWait['kind'][] = ['limit', 'request', 'signal', 'job', 'retry', 'timer']

/**
 * Describes the wait that the function began last, because older ones may have lost a race. A
 * missing queue comes before all others, because the doctor must learn of it.
 */
export function waitAmong(paused: Iterable<OpenStep>): RunWait | undefined {
  const waits = [...paused].flatMap(({ after, awaited, latest }) =>
    latest === undefined ? [] : [{ ...awaited, after, since: latest.record.started_at }],
  )
  const [latest] = waits.sort(
    (a, b) => b.after - a.after || KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind),
  )
  const main = waits.find(({ kind }) => kind === 'queue') ?? latest
  if (main === undefined) return undefined
  const signals = new Set(waits.flatMap(({ kind, names }) => (kind === 'signal' ? names : [])))
  return {
    kind: main.kind,
    names: main.names.slice(0, RUN_WAIT_NAMES_MAX),
    since: main.since,
    signals: signals.size > RUN_WAIT_NAMES_MAX ? [] : [...signals],
  }
}
