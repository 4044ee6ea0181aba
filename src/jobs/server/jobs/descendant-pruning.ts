/** Keeps a run that starts over forever from listing every child that it has ever had. */
import { JOB_PARTS } from '../../storage/index.ts'
import type { JobReport } from '../../wire/index.ts'
import { descendantIn } from '../front/jobs/descendant-parts.ts'
import type { Queue } from '../front/queue.ts'

/** A list is pruned about once in this many generations. */
export const PRUNING_INTERVAL = 32
/** For this long, a planned job that is unknown may still be on its way. */
const PLANNED_SECONDS = 3_600
/** A page has about a hundred descendants. */
const PAGE_CHARACTERS = 10_000

/**
 * Forgets the descendants that are no longer kept. It begins with the oldest, and stops at the
 * first page on which all are kept.
 */
export async function pruneDescendants(
  { jobs, name }: Queue,
  { id, now }: { readonly id: string; readonly now: number },
  reportsOf: (queue: string, ids: readonly string[]) => Promise<readonly JobReport[]>,
): Promise<void> {
  for (let after: string | undefined = ''; after !== undefined; ) {
    const parts = await jobs.parts(id, JOB_PARTS.descendant, after, PAGE_CHARACTERS)
    const listed = parts
      .map((part) => ({ ...descendantIn(name, part), id, name: part.name }))
      .filter(({ planned_at = 0 }) => planned_at < now - PLANNED_SECONDS)
    const gone: typeof listed = []
    for (const [queue, all] of Map.groupBy(listed, ({ queue_name }) => queue_name)) {
      const reports = await reportsOf(
        queue,
        all.map(({ job_id }) => job_id),
      ).catch(() => [])
      const unknown = new Set(
        reports.flatMap(({ job_id, state }) => (state === 'unknown' ? job_id : [])),
      )
      gone.push(...all.filter(({ job_id }) => unknown.has(job_id)))
    }
    if (gone.length === 0) return
    await jobs.removeParts(gone)
    after = parts.at(-1)?.name
  }
}
