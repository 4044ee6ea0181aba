/** Finds and inspects the jobs of a queue. */

import { checkName } from '../../core/client/check-options.ts'
import type { JobDetails, JobPage } from '../wire/browser.ts'
import type { JobListing } from './job-api.ts'
import type { CallForJobs } from './job-followers.ts'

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
