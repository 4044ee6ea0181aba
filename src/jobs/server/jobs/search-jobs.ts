/** Lists the jobs of several queues together, wherever those are in the cluster. */
import type { Call } from '../../../core/rpc/calls.ts'
import type { FoundJobs, JobPage, JobQuery } from '../../wire/index.ts'
import type { Queue } from '../front/queue.ts'
import {
  BEING_MERGED,
  type QueueAccess,
  type QueueLocation,
  QueueUnreachableError,
} from '../registry/queue-access.ts'
import { listJobs, mergedPages } from './job-inspection.ts'

const ASKED_AT_ONCE = 16

/**
 * Answers `queue_job_list`. If jobs may be missing, a list by tags rejects. Any other list is
 * still answered, and has the reason in `incomplete`.
 */
export async function listQueue(
  access: QueueAccess,
  queue: Queue,
  query: JobQuery,
): Promise<JobPage> {
  const incomplete = await access.whyIncomplete(queue)
  if (incomplete !== undefined && query.tags !== undefined)
    throw new QueueUnreachableError(queue.name, access.here().node_id, incomplete)
  return { ...(await listJobs(queue.jobs, query)), ...(incomplete && { incomplete }) }
}

/**
 * Rejects if a queue cannot be searched, because the caller would take a partial list for all.
 * @param call A call of `queue_job_list`, which other nodes get.
 */
export async function searchJobs(
  access: QueueAccess,
  queues: readonly QueueLocation[],
  call: Call,
  query: JobQuery,
): Promise<FoundJobs> {
  const pages: FoundJobs[] = []
  for (let at = 0; at < queues.length; at += ASKED_AT_ONCE) {
    const asked = queues
      .slice(at, at + ASKED_AT_ONCE)
      .map((queue) => pageOf(access, queue, call, query))
    pages.push(...(await Promise.all(asked)))
  }
  const page = mergedPages(pages, query) as FoundJobs
  // Jobs of different queues can have the same id and time. A cursor cannot stand between them, so
  // they stay on one page.
  const last = page.jobs.at(-1)
  const twins = pages
    .flatMap(({ jobs }) => jobs)
    .filter((job) => job.job_id === last?.job_id && job.submitted_at === last.submitted_at)
  return { ...page, jobs: [...new Set([...page.jobs, ...twins])] }
}

async function pageOf(
  access: QueueAccess,
  { ask, isLeaving, name, node }: QueueLocation,
  call: Call,
  query: JobQuery,
): Promise<FoundJobs> {
  const page = await ask(call, { query }, (own) => listQueue(access, own, query))
  // A job that moves between the reads of two queues would be listed twice, or not at all.
  const problem = isLeaving ? BEING_MERGED : page.incomplete
  if (problem !== undefined) throw new QueueUnreachableError(name, node, problem)
  return { ...page, jobs: page.jobs.map((job) => ({ ...job, queue_name: name })) }
}
