/**
 * Carries the callee's end of an edge to the judge of a caller in another cluster, which needs both
 * ends to tell a slow link from a slow callee.
 *
 * A node may see only a part of another cluster, so it cannot know the judges there. It sends the
 * entries to one of the nodes that have called it, which passes them on.
 */
import { callingWork } from '../../../core/base/index.ts'
import type { WorkRow, WorkSubject } from '../../../core/wire/index.ts'
import { childEntries, type Entry } from '../../../observe/diagnosis/index.ts'
import type { Judges } from './judges.ts'
import { FAR_ENDS_MAX, isFarEnd } from './messages.ts'

export interface CallingNode {
  readonly id: string
  readonly cluster: string
}

/**
 * Returns the entries that other clusters need, by the id of the node that gets them.
 * @param foreignCallersOf Returns the nodes of other clusters that have asked for a row's work.
 */
export function farEndsIn(
  rows: readonly WorkRow[],
  foreignCallersOf: (row: WorkRow) => readonly CallingNode[],
): Map<string, Entry[]> {
  const clusters = new Map<string, { readonly receiver: string; readonly rows: Set<WorkRow> }>()
  for (const row of rows)
    for (const { cluster, id } of foreignCallersOf(row))
      clusters.getOrInsertComputed(cluster, () => ({ receiver: id, rows: new Set() })).rows.add(row)
  const sent = new Map<string, Entry[]>()
  for (const { receiver, rows: asked } of clusters.values()) {
    const entries = childEntries([...asked]).filter(isFarEnd)
    if (entries.length > 0) sent.set(receiver, entries.slice(0, FAR_ENDS_MAX))
  }
  return sent
}

/** Divides entries by the id of the judge that keeps their account. */
export function byJudge(entries: readonly Entry[], judges: Judges): Map<string, Entry[]> {
  return Map.groupBy(entries, ({ of }) => judges.of(callingWork(of) as WorkSubject)[0] as string)
}
