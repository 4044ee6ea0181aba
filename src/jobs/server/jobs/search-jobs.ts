/** Lists the jobs of several queues together, wherever those are in the cluster. */
import type { Call } from '../../../core/rpc/calls.ts'
import { thrownClassOf } from '../../../core/wire/index.ts'
import type { FoundJobs, JobQuery } from '../../wire/index.ts'
import { type QueueLocation, QueueUnreachableError } from '../registry/queue-access.ts'
import { listJobs, mergedPages } from './job-inspection.ts'

const ASKED_AT_ONCE = 16

/**
 * Rejects if a queue cannot be searched, because the caller would take a partial list for all.
 * @param call A call of `queue_job_list`, which other nodes get.
 */
export async function searchJobs(
  queues: readonly QueueLocation[],
  call: Call,
  query: JobQuery,
): Promise<FoundJobs> {
  const pages: FoundJobs[] = []
  for (let at = 0; at < queues.length; at += ASKED_AT_ONCE) {
    const asked = queues.slice(at, at + ASKED_AT_ONCE).map((queue) => pageOf(queue, call, query))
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
  { ask, name, node }: QueueLocation,
  call: Call,
  query: JobQuery,
): Promise<FoundJobs> {
  const page = await ask(call, { query }, ({ jobs }) => listJobs(jobs, query)).catch((error) => {
    // This node has checked the query, so only an earlier release refuses it.
    if (thrownClassOf(error) !== 'JobArgumentError') throw error
    throw new QueueUnreachableError(name, node, 'its release lacks this filter, so upgrade it')
  })
  return { ...page, jobs: page.jobs.map((job) => ({ ...job, queue_name: name })) }
}
