/**
 * An ordinary cancellation misses a failed run, and a retry forgets it. In a queue with
 * `keep_failed_runs`, that of an event applies to every later retry of its run.
 */
import {
  CANCELLATION_NOTE,
  isFailure,
  JOB_PARTS,
  type JobPart,
  numberedPart,
} from '../../storage/index.ts'
import {
  CANCEL_SIGNAL,
  type CancelRequest,
  EncryptionError,
  isOpenJob,
  JOB_RETRY_HEADER,
  type JobState,
  RUN_INSTANCE_HEADER,
  type SignalRecord,
  type StepRecord,
} from '../../wire/index.ts'
import { isEncrypted } from '../front/encryption/encrypted-content.ts'
import type { JobInstance } from '../front/erasure-store.ts'
import { numberedParts } from '../front/jobs/job-parts.ts'
import type { CancellingStore, JobStore } from '../front/jobs/job-store.ts'
import { isAccepted } from '../front/jobs/signal-store.ts'
import type { Queue } from '../front/queue.ts'
import { cancelJob } from './cancel-job.ts'
import { changePresentRun } from './parent-delivery.ts'

/**
 * Cancels a run for an event. It tries the note twice, as the run may be retried or fail meanwhile.
 * @param jobs Its changes reach only this instance of the run.
 */
export async function cancelForEvent(
  queue: Queue,
  jobs: CancellingStore,
  run: JobInstance,
  reason: string,
): Promise<boolean> {
  await noteCancellation(queue, run, reason)
  const isCancelled = await requestCancellation({ config: queue.config, jobs }, run.id, reason)
  await noteCancellation(queue, run, reason)
  return isCancelled
}

/** Call it when a run has ended with a request that its worker may not have seen. */
export async function noteMissedCancellation(queue: Queue, id: string): Promise<void> {
  const run = queue.config.keep_failed_runs ? await queue.erasure.current(id) : undefined
  if (run === undefined || !isFailure(run.state)) return
  const request = await lastingCancellationOf(queue.jobs, id)
  if (request !== undefined) await noteCancellation(queue, run, request.reason)
}

/** Like `cancelJob`. An open run gets the lasting request too, because it may be about to fail. */
async function requestCancellation(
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
 * Notes the cancellation in the history of a failed run, as its worker would have done.
 */
async function noteCancellation(
  { config, encryption, erasure, jobs }: Queue,
  { beganMs, id }: JobInstance,
  reason: string,
): Promise<void> {
  const job = config.keep_failed_runs ? await erasure.current(id) : undefined
  if (job?.beganMs !== beganMs || !isFailure(job.state)) return
  const lists: StepRecord[][] = []
  for await (const text of numberedParts(erasure.jobs, id, JOB_PARTS.step))
    lists.push(JSON.parse(text))
  const records = lists.flat()
  // A last record with `followed_by` forbids any retry, and must stay the last.
  if (records.at(-1)?.followed_by || records.some(({ note }) => note === 'cancellation')) return
  const at = job.sinceMs / 1000
  const note = { generation: records[0]?.generation, ...CANCELLATION_NOTE, started_at: at, at }
  const listOf = (record: StepRecord): JobPart => ({
    name: numberedPart(JOB_PARTS.step, lists.length),
    value: JSON.stringify([record]),
  })
  // A cancellation must work without the key. Its note then leaves out the reason.
  const addPlain = () => erasure.jobs.steps.appendToEnded(id, job.sinceMs, listOf(note))
  if (encryption.cipher.keyring === undefined && job.message && isEncrypted(job.message))
    return addPlain()
  try {
    await jobs.steps.appendToEnded(id, job.sinceMs, listOf({ ...note, result: reason }))
  } catch (error) {
    if (!(error instanceof EncryptionError)) throw error
    await addPlain()
  }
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
