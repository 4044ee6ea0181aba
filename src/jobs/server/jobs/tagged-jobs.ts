import type { ScannedJob } from '../../storage/index.ts'
import { hasTags, type Tags } from '../../wire/index.ts'
import type { JobStore } from '../front/jobs/job-store.ts'
import { LATEST, STORED_STATES } from './job-inspection.ts'

const PAGE_SIZE = 500

/**
 * Yields the jobs that have all these tags in pages, newest first. Unlike a list, it includes the
 * relays of runs. The caller may change or delete the jobs of a page.
 */
export async function* taggedJobs(
  store: JobStore,
  tags: Tags,
): AsyncGenerator<readonly ScannedJob[]> {
  const scan = { tags, states: STORED_STATES, sinceMs: 0, max: PAGE_SIZE }
  for (let before: typeof LATEST | undefined = LATEST; before !== undefined; ) {
    const jobs: readonly ScannedJob[] = await store.scan({ ...scan, before })
    const page = jobs.filter((job) => hasTags(job.tags, tags))
    if (page.length > 0) yield page
    before = jobs[PAGE_SIZE - 1]
  }
}
