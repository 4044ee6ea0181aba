/** Keeps a run that starts over forever from listing every child that it has ever had. */
import type { Env } from '../../../core/base/index.ts'
import { JOB_PARTS } from '../../storage/index.ts'
import type { JobReport } from '../../wire/index.ts'
import { descendantIn } from '../front/jobs/descendant-parts.ts'
import { pagesOfParts } from '../front/jobs/job-parts.ts'
import type { Queue } from '../front/queue.ts'

/** A list is pruned about once in this many generations. */
export const PRUNING_INTERVAL = 32
/** For this long, a planned job that is unknown may still be on its way. */
const PLANNED_SECONDS = 3_600
/** A page has about a hundred descendants. */
const PAGE_CHARACTERS = 10_000
/** A pruning always gets past this many pages on which all descendants are kept. */
const KEPT_PAGES_MIN = 4
const DRAWS = 2 ** 20

/**
 * Forgets the descendants that are no longer kept. It begins with the oldest, and stops after a
 * random number of pages on which all are kept. The chance to get past n such pages falls as 1/n,
 * so every page is reached in time, and the average cost grows only with the logarithm of their
 * number.
 */
export async function pruneDescendants(
  { jobs, name }: Queue,
  id: string,
  { clock, random }: Pick<Env, 'clock' | 'random'>,
  reportsOf: (queue: string, ids: readonly string[]) => Promise<readonly JobReport[]>,
): Promise<void> {
  const now = clock.wall()
  let keptPagesLeft = (KEPT_PAGES_MIN * DRAWS) / (1 + random.int(DRAWS))
  for await (const parts of pagesOfParts(jobs, id, JOB_PARTS.descendant, PAGE_CHARACTERS)) {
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
    if (gone.length > 0) await jobs.removeParts(gone)
    else if (--keptPagesLeft < 0) return
  }
}
