/**
 * Waits until every number that an event must change has changed. Each poll requests only the
 * numbers that are still missing, because requesting all of them is slow.
 */
import { type DeclaredNumber, unmovedAmong } from './number-declared.ts'
import { movedBetween, type Numbers, pathOf, updated } from './number-leaves.ts'

/**
 * How long a number may take to reflect an event. Measurements are recorded every five seconds, or
 * less often on a busy machine.
 */
const SHOWN_WITHIN_MS = 60_000
/** The pause between two polls. */
const PAUSE_MS = 300
const METRICS = '/metrics/prometheus'

/** Returns the HTTP paths at which these numbers are exposed. */
export function pathsOf(
  names: Iterable<string>,
  metrics: readonly DeclaredNumber[],
): ReadonlySet<string> {
  return new Set([...Array.from(names, pathOf), ...(metrics.length === 0 ? [] : [METRICS])])
}

/**
 * @param before The numbers before the event. They must cover at least the paths that
 *   {@link pathsOf} returns for the expected changes.
 * @param names The numbers in JSON responses that must change.
 * @param metrics The Prometheus metrics that must change.
 * @param look Reads the numbers at the given paths.
 * @returns The numbers that have not changed.
 */
export async function unmovedAfter(
  before: Numbers,
  names: Iterable<string>,
  metrics: readonly DeclaredNumber[],
  look: (paths: ReadonlySet<string>) => Promise<Numbers>,
): Promise<string[]> {
  const due = new Set(names)
  const moved = new Set<string>()
  let left = metrics.length === 0 ? [] : ['not looked yet']
  const endMs = performance.now() + SHOWN_WITHIN_MS
  for (let looks = 0; due.size + left.length > 0 && performance.now() < endMs; looks++) {
    if (looks > 0) await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
    const paths = new Set([...due].map(pathOf))
    if (left.length > 0) paths.add(METRICS)
    const after = updated(before, paths, await look(paths))
    for (const name of movedBetween(before, after)) {
      moved.add(name)
      due.delete(name)
    }
    if (left.length > 0) left = unmovedAmong(metrics, after, moved)
  }
  return [...due, ...left].sort()
}

/** Waits until each of the names has been seen, or until the time limit for a number has passed. */
export async function untilSeen(
  missing: () => readonly string[],
  look: (paths: ReadonlySet<string>) => Promise<Numbers>,
): Promise<void> {
  const endMs = performance.now() + SHOWN_WITHIN_MS
  while (missing().length > 0 && performance.now() < endMs) {
    await look(new Set(missing().map(pathOf)))
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
  }
}
