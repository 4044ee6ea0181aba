/**
 * An ordinary cancellation misses a failed run, and a retry forgets it. In a queue with
 * `keep_failed_runs`, that of an event applies to every later retry of its run.
 */
import { JOB_PARTS, numberedPart } from '../../storage/index.ts'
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
import type { JobStore } from '../front/jobs/job-store.ts'
import { isFailure } from '../front/jobs/kept-runs.ts'
import { isAccepted } from '../front/jobs/signal-store.ts'
import type { Queue } from '../front/queue.ts'
import { cancelJob } from './cancel-job.ts'
import { changePresentRun } from './parent-delivery.ts'

const NOTE = {
  name: '(cancellation)',
  note: 'cancellation',
  kind: 'step',
  state: 'completed',
  after: -1,
} as const satisfies Partial<StepRecord>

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
 * Notes the cancellation in the history of a failed run, as its worker would have done. Release
 * 0.7.0 forgets a request at a retry, but it follows such a note.
 */
export async function noteCancellation(
  { config, encryption, erasure, jobs }: Queue,
  { beganMs, id }: JobInstance,
  reason: string,
): Promise<void> {
  const job = config.keep_failed_runs ? await erasure.current(id) : undefined
  if (job?.beganMs !== beganMs || !isFailure(job.state)) return
  // A cancellation must work without the key. It then has only its request.
  if (encryption.cipher.keyring === undefined && job.message && isEncrypted(job.message)) return
  const lists: StepRecord[][] = []
  for await (const text of numberedParts(erasure.jobs, id, JOB_PARTS.step))
    lists.push(JSON.parse(text))
  const records = lists.flat()
  // A last record with `followed_by` forbids any retry, and must stay the last.
  if (records.at(-1)?.followed_by || records.some(({ note }) => note === 'cancellation')) return
  const at = job.sinceMs / 1000
  const note = { generation: records[0]?.generation, ...NOTE, result: reason, started_at: at, at }
  const list = { name: numberedPart(JOB_PARTS.step, lists.length), value: JSON.stringify([note]) }
  await jobs.steps.appendToEnded(id, job.sinceMs, list).catch((error: unknown) => {
    if (!(error instanceof EncryptionError)) throw error
  })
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
