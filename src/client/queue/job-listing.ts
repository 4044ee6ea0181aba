/** Finds and inspects the jobs of a queue. */
import type { JobDetails, JobPage, JobQuery } from '../../wire/browser.ts'
import { checkName } from '../check-options.ts'
import type { CallForJobs } from './job-followers.ts'

export interface JobListing {
  /**
   * Lists the jobs that match all given filters, the most recently submitted one first. Pass the
   * `cursor` of a page to get the next one. Payloads and results are not included.
   */
  list(queue: string, query?: JobQuery): Promise<JobPage>
  /**
   * Describes one job with its attempts, parents, children, payload and result. It needs the right
   * to consume. Resolves with undefined if the queue does not know the job.
   */
  details(queue: string, id: string): Promise<JobDetails<unknown> | undefined>
}

export function createJobListing(call: CallForJobs): JobListing {
  function ask(fun: string, queue: string, kwargs: object): Promise<unknown> {
    checkName('the name of a queue', queue)
    return call({ kwargs: { queue_name: queue, ...kwargs }, idempotent: true }, fun)
  }
  return {
    list: async (queue, query = {}) => (await ask('queue_job_list', queue, { query })) as JobPage,
    details: async (queue, id) =>
      ((await ask('queue_job_details', queue, { job_id: id })) ?? undefined) as JobDetails<unknown>,
  }
}
