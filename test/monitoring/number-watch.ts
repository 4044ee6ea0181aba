/**
 * Waits until everything that an event must move has moved. Each look asks only what is still
 * missing: to ask for all numbers takes long.
 */
import { type DeclaredNumber, unmovedAmong } from './number-declared.ts'
import { movedBetween, type Numbers, pathOf, updated } from './number-leaves.ts'

/**
 * How long a number may take to show what happened: records are made every five seconds, and later
 * on a busy machine.
 */
const SHOWN_WITHIN_MS = 60_000
/** Between two looks, ms. */
const PAUSE_MS = 300
const METRICS = '/metrics/prometheus'

/** Where these numbers stand. */
export function pathsOf(
  names: Iterable<string>,
  metrics: readonly DeclaredNumber[],
): ReadonlySet<string> {
  return new Set([...Array.from(names, pathOf), ...(metrics.length === 0 ? [] : [METRICS])])
}

/**
 * @param before the numbers before the event, at least of {@link pathsOf} what must move
 * @param names what must move, of JSON answers
 * @param metrics what must move, of metrics
 * @param look asks these paths
 * @returns what has not moved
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

/** Waits until each of the names has been seen, or for as long as a number may take. */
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
