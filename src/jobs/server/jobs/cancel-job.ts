/**
 * Cancels a job. In a queue with `unwind_cancelled_jobs`, a job that has begun is only asked to
 * end: it gets a signal, cleans up, and its worker then calls `queue_job_unwound`.
 */

import type { Cancel, Env } from '../../../core/base/index.ts'
import { errorLine, RUN_TIMED_OUT } from '../../../core/wire/index.ts'
import { JOB_PARTS } from '../../storage/index.ts'
import {
  CANCEL_SIGNAL,
  type CancelRequest,
  isOpenJob,
  JOB_RETRY_HEADER,
  type JobState,
  RUN_INSTANCE_HEADER,
} from '../../wire/index.ts'
import type { CancellingStore } from '../front/jobs/job-store.ts'
import { isAccepted } from '../front/jobs/signal-store.ts'
import type { Queue } from '../front/queue.ts'

/**
 * @param options.force Ends the job at once, without its cleanup.
 * @returns False if the job had ended, or is unknown.
 */
export async function cancelJob(
  { config, jobs }: Pick<Queue, 'config'> & { readonly jobs: CancellingStore },
  id: string,
  reason: string,
  { force = false }: { readonly force?: boolean | undefined } = {},
): Promise<boolean> {
  if (force || config.unwind_cancelled_jobs !== true) return jobs.cancel(id, reason)
  const job = await jobs.stored(id)
  if (job === undefined || !isOpenJob(job.state as JobState)) return false
  const { [JOB_RETRY_HEADER]: retry, [RUN_INSTANCE_HEADER]: instance } =
    job.message?.options.headers ?? {}
  const request: CancelRequest = { reason, retry }
  // The keys of signals outlive a run that `startOrSignal` replaces.
  const key = `${CANCEL_SIGNAL} ${retry ?? instance ?? ''}`
  const signal = { key, name: CANCEL_SIGNAL, value: JSON.stringify(request) }
  const signalled = await jobs.signals.add(id, signal, 'node')
  if (!isAccepted(signalled) || !isOpenJob(signalled.state)) return false
  // A worker that takes the job from now on reads the signal first. One that took it earlier still
  // has it, or has stored a record before its first step.
  const [report] = await jobs.reports([id])
  if (report?.state !== 'running' && (await jobs.partSizes(id, JOB_PARTS.step)).length === 0)
    await jobs.cancel(id, reason)
  else await jobs.slots.expedite(id)
  // From here on, the present delivery cannot complete the run (refused-completion.ts). It may
  // have done so since the signal.
  return (await jobs.reports([id]))[0]?.state !== 'completed'
}

/**
 * Cancels the runs whose `timeoutMs` is over. The node does that, and not a worker, because a run
 * may spend all of its time in the backlog or in the line for a slot.
 *
 * A cancellation that fails is repeated, because the store reports the run again. A worker's
 * request that waits for it fails too, or the worker would go on without a deadline.
 */
export function cancelOverdueRuns({ log }: Pick<Env, 'log'>, queue: Queue): Cancel {
  const running = new Map<string, Promise<void>>()
  function cancel(id: string): Promise<void> {
    const cancelling = cancelJob(queue, id, RUN_TIMED_OUT)
      .then(() => {})
      .finally(() => running.delete(id))
    cancelling.catch((error: unknown) =>
      log
        .scope('queue')
        .debug(`overdue run not cancelled queue=${queue.name} id=${id} ${errorLine(error)}`),
    )
    running.set(id, cancelling)
    return cancelling
  }
  return queue.jobs.followOverdue((id) => running.get(id) ?? cancel(id))
}
