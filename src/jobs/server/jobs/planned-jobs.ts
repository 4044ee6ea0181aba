/** The jobs that a step has planned, and whose submission it has not recorded. */
import type { Call } from '../../../core/rpc/calls.ts'
import { ownerOfJob } from '../../../core/wire/index.ts'
import type { JobReference } from '../../wire/index.ts'
import { withUser } from '../front/jobs/descendant-parts.ts'
import type { QueueAccess } from '../registry/queue-access.ts'

/** A job of a run that a fork has replaced. */
export interface AbandonedJob extends JobReference {
  /** Set if the job was only planned, so that a worker may still be submitting it. */
  readonly relay?: string | undefined
}

/** A stored plan may not name the job's user, who is usually the owner of the run. */
export function withPossibleIds<Job extends JobReference>(runId: string, job: Job): Job[] {
  const owned = ownerOfJob(job.job_id) ? job : withUser(job, ownerOfJob(runId)?.id)
  return owned === job ? [job] : [job, owned]
}

/**
 * Makes the queue of a planned job refuse it from now on, as an erasure does.
 * @param call A call of `queue_erase_step`.
 */
export async function fencePlannedJob(
  access: QueueAccess,
  call: Call,
  job: AbandonedJob,
): Promise<void> {
  const { queue_name: name, relay } = job
  if (relay === undefined) return
  const kwargs = { step: 'fence', input: { names: [relay] } }
  for (const queue of await access.allQueues(call))
    if (queue.name === name) await queue.ask(call, kwargs, ({ erasure }) => erasure.fence([relay]))
}
