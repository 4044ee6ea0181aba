/**
 * An ordinary cancellation misses a failed run, and a retry forgets it. In a queue with
 * `keep_failed_runs`, that of an event applies to every later retry of its run.
 */
import { JOB_PARTS } from '../../storage/index.ts'
import {
  CANCEL_SIGNAL,
  type CancelRequest,
  isOpenJob,
  JOB_RETRY_HEADER,
  type JobState,
  RUN_INSTANCE_HEADER,
  type SignalRecord,
} from '../../wire/index.ts'
import { numberedParts } from '../front/jobs/job-parts.ts'
import type { JobStore } from '../front/jobs/job-store.ts'
import { isFailure } from '../front/jobs/kept-runs.ts'
import { isAccepted } from '../front/jobs/signal-store.ts'
import type { Queue } from '../front/queue.ts'
import { cancelJob } from './cancel-job.ts'
import { changePresentRun } from './parent-delivery.ts'

/** Like `cancelJob`. An open run gets the lasting request too, because it may be about to fail. */
export async function cancelForEvent(
  queue: Parameters<typeof cancelJob>[0],
  id: string,
  reason: string,
): Promise<boolean> {
  const isCancelled = await cancelJob(queue, id, reason)
  const job = queue.config.keep_failed_runs ? await queue.jobs.stored(id) : undefined
  if (job === undefined || !(isFailure(job.state) || isOpenJob(job.state as JobState)))
    return isCancelled
  const { [JOB_RETRY_HEADER]: retry, [RUN_INSTANCE_HEADER]: instance = '' } =
    job.message?.options.headers ?? {}
  const signal = {
    key: `${CANCEL_SIGNAL} lasting ${instance}`,
    name: CANCEL_SIGNAL,
    value: JSON.stringify({ reason, retry, is_lasting: true } satisfies CancelRequest),
  }
  return isAccepted(await queue.jobs.signals.add(id, signal, 'node')) || isCancelled
}

/**
 * The worker of a retried run finds the lasting request by itself. This tells the queue, so that
 * the cleanup waits for no slot, and takes no signal that could start the next run.
 */
export async function renewCancellation(queue: Queue, id: string): Promise<void> {
  const { config, jobs } = queue
  if (!config.keep_failed_runs) return
  let request: CancelRequest | undefined
  const read = async (): Promise<void> => {
    request = await lastingCancellationOf(jobs, id)
  }
  // The run may end at any moment, and its successor must not be cancelled.
  await changePresentRun(
    queue,
    id,
    read,
    async (ofRun) => request && cancelJob({ config, jobs: ofRun }, id, request.reason),
  )
}

export async function lastingCancellationOf(
  jobs: JobStore,
  id: string,
): Promise<CancelRequest | undefined> {
  for await (const text of numberedParts(jobs, id, JOB_PARTS.signal)) {
    const { name, value } = JSON.parse(text) as SignalRecord & { readonly value?: CancelRequest }
    if (name === CANCEL_SIGNAL && value?.is_lasting) return value
  }
  return undefined
}
