/** The function that forks a run. */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import { originOf } from '../../../core/rpc/index.ts'
import { JobMovingError } from '../front/jobs/job-errors.ts'
import { type ForkOrder, forkRun } from '../jobs/fork-run.ts'
import type { NodeJobs } from '../jobs/node-jobs.ts'
import type { JobFunctionsDeps, QueueAccess } from '../serving/queue-access.ts'
import { operation } from './queue-operation.ts'

export function forkFunction(
  access: QueueAccess,
  jobs: NodeJobs,
  { meters }: JobFunctionsDeps,
): SystemFunction {
  return operation('queue_job_fork', (input, call) => {
    const { job_id: id, local_only: _, queue_name: name, ...kwargs } = input
    access.checkSender(call)
    return jobs.at(input, call, kwargs, async (queue) => {
      // During a merge, another queue of this name may already have the fork.
      if (access.isMerging(queue)) throw new JobMovingError(name, id)
      const answer = await forkRun(queue, id, {
        step: input.step,
        id: input.fork_id ?? jobs.newId(),
        repeatKey: jobs.newId(),
        copiesSignals: input.copy_signals,
        timeoutMs: input.timeout_ms ?? undefined,
        headers: (input.headers ?? undefined) as ForkOrder['headers'],
        isDryRun: input.dry_run,
      })
      if (answer.is_new) meters?.runs.started(name, answer.job_id, originOf(call))
      return answer
    })
  })
}
