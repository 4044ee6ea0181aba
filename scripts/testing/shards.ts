/** Splits a run into parts that take about the same time, for several machines or sittings. */
import type { RecordedTimes } from './recorded-times.ts'

export interface Shard {
  /** The first shard has the number 1. */
  readonly number: number
  readonly count: number
}

const UNRECORDED_MS = 1000

/**
 * Gives each name, the longest first, to the shard that has the least work so far. The result
 * depends only on committed files, so that all machines agree on it.
 */
export function namesOfShard(
  names: readonly string[],
  times: RecordedTimes,
  { count, number }: Shard,
): string[] {
  const costOf = (name: string): number => 1 + (times.get(name)?.clockMs ?? UNRECORDED_MS)
  const loads = Array.from({ length: Math.min(count, names.length) }, () => 0)
  const own = new Set<string>()
  for (const name of names.toSorted().sort((a, b) => costOf(b) - costOf(a))) {
    const least = Math.min(...loads)
    const index = loads.indexOf(least)
    loads[index] = least + costOf(name)
    if (index === number - 1) own.add(name)
  }
  return names.filter((name) => own.has(name))
}
