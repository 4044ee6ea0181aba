/** The operation that lists the runs of all workflows. */
import type { Env } from '../../../core/base/index.ts'
import { knownUser, ownCall } from '../../../core/rpc/calls.ts'
import {
  eventKeyOf,
  withoutMatchTags,
  workflowOfQueue,
  workflowQueue,
} from '../../../core/wire/index.ts'
import type { FoundJob, ListedRun, RunQuery } from '../../wire/index.ts'
import { searchJobs } from '../jobs/search-jobs.ts'
import { type QueueAccess, queueNotFound } from '../registry/queue-access.ts'
import { type Operation, operation } from './operation.ts'
import { queryIn } from './repair-operations.ts'

export function runListOperation(access: QueueAccess, env: Env): Operation {
  return operation('queue_run_list', async (input, call) => {
    const { workflow = null, ...filters }: RunQuery<string | null> = input.query ?? {}
    const named = workflowQueue(workflow ?? '*')
    const query = queryIn(named, filters)
    const each = ownCall(env, call.caller, 'queue_job_list', call.remainingMs(), call.signal)
    // No catalog is shown to a user. Their entry node has checked the grant and filters the runs,
    // so only the namespace rules are left to apply.
    const isForUser = workflow !== null && knownUser(call.caller) !== undefined
    const viewer = isForUser ? { ...each, caller: { ...call.caller, user: undefined } } : each
    const queues = (await access.allQueues(call))
      .filter(({ name }) => (workflow === null ? workflowOfQueue(name) : name === named))
      .filter(({ name }) => access.shows(name, viewer))
    // A page that is open before the first worker must not count as a stream of failing calls.
    if (workflow !== null && queues.length === 0 && !isForUser)
      throw queueNotFound(named, undefined)
    const { cursor, jobs } = await searchJobs(access, queues, each, query)
    return { runs: jobs.map(listedRun), cursor }
  })
}

function listedRun(job: FoundJob): ListedRun {
  const eventKey = eventKeyOf(job.tags)
  return {
    workflow: workflowOfQueue(job.queue_name) as string,
    id: job.job_id,
    state: job.state,
    tags: withoutMatchTags(job.tags),
    ...(eventKey !== undefined && { eventKey }),
    startedAt: job.submitted_at,
    endedAt: job.ended_at,
    error: job.error,
  }
}
