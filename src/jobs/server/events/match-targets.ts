/** Finds the collectors and runs that a match can reach. */
import { EVENT_KEY_TAG, type ListedJob, type Tags } from '../../wire/index.ts'
import type { Queue } from '../front/queue.ts'
import { listAllJobs } from '../jobs/job-inspection.ts'
import { laneOf } from './event-jobs.ts'
import { MATCH_TAGS, valuesIn } from './match-tags.ts'
import type { TriggeredRuns } from './triggered-runs.ts'

export interface MatchTarget {
  readonly id: string
  readonly key: string
  readonly values: readonly string[]
}

/** Collectors are read before runs, so that one which starts its run meanwhile is not missed. */
export async function matchTargets(
  { queue, runs }: { readonly queue: Queue; readonly runs: TriggeredRuns },
  workflow: string,
  tags: Tags,
): Promise<MatchTarget[]> {
  const jobs = await listAllJobs(queue.jobs, { tags, unfinished: true })
  for await (const run of runs.list(workflow, { tags })) jobs.push(run)
  return jobs.flatMap((job) => targetOf(workflow, job) ?? [])
}

/** A stored child may have inherited the values of its parent, but never the lane of its key. */
function targetOf(workflow: string, { job_id, tags }: ListedJob): MatchTarget | undefined {
  const key = tags?.[MATCH_TAGS.key]
  if (key === undefined || tags?.[EVENT_KEY_TAG] !== laneOf({ workflow, key, data: null }))
    return undefined
  return { id: job_id, key, values: valuesIn(tags) }
}
