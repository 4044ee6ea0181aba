/** Finds the collectors and runs that a match can reach. */
import { workflowQueue } from '../../../core/wire/index.ts'
import {
  EVENT_KEY_TAG,
  isOpenJob,
  type JobPage,
  type JobQuery,
  type ListedJob,
  type Tags,
} from '../../wire/index.ts'
import type { Queue } from '../front/queue.ts'
import { listJobs } from '../jobs/job-inspection.ts'
import { laneOf } from './event-jobs.ts'
import { MATCH_TAGS, valuesIn } from './match-tags.ts'
import type { RunService } from './triggered-runs.ts'

export interface MatchTarget {
  readonly id: string
  readonly key: string
  readonly values: readonly string[]
}

const CALL = { timeoutMs: 15_000 }
const PAGE_SIZE = 500

/** Collectors are read before runs, so that one which starts its run meanwhile is not missed. */
export async function matchTargets(
  { queue, service }: { readonly queue: Queue; readonly service: RunService },
  workflow: string,
  tags: Tags,
): Promise<MatchTarget[]> {
  const queue_name = workflowQueue(workflow)
  const lists: ((query: JobQuery) => Promise<unknown>)[] = [
    (query) => listJobs(queue.jobs, query),
    (query) => service.call('queue_job_list', { queue_name, query }, CALL),
  ]
  const found: MatchTarget[] = []
  for (const list of lists)
    for (let cursor: string | null | undefined; cursor !== null; ) {
      const page = (await list({ tags, cursor, limit: PAGE_SIZE })) as JobPage
      found.push(...page.jobs.flatMap((job) => targetOf(workflow, job) ?? []))
      cursor = page.cursor
    }
  return found
}

/** A worker of release 0.7.0 lets children inherit the values, but not the lane of their key. */
function targetOf(workflow: string, { job_id, state, tags }: ListedJob): MatchTarget | undefined {
  const key = tags?.[MATCH_TAGS.key]
  if (key === undefined || tags?.[EVENT_KEY_TAG] !== laneOf({ workflow, key, data: null }))
    return undefined
  const canGoOn = isOpenJob(state) || state === 'failed' || state === 'expired'
  return canGoOn ? { id: job_id, key, values: valuesIn(tags) } : undefined
}
