import type { Call } from '../../../core/rpc/calls.ts'
import { queueRefusal } from '../../../core/wire/index.ts'
import { JOB_PLACE_MAX, QUEUE_WAIT_SECONDS_MAX, type QueueInput } from '../../wire/index.ts'
import { checkJobId, JobArgumentError } from '../front/jobs/job-errors.ts'
import type { StepClaim } from '../front/jobs/step-store.ts'
import type { NodeJobs, SubmitAnswer } from '../jobs/node-jobs.ts'
import { type QueueAccess, QueueNotFoundError } from '../registry/queue-access.ts'

/** The part of a call's timeout that is reserved for the reply to reach the caller. */
const ANSWER_MS = 1_000

/**
 * How long a queue that must exist may take to appear, because another node has just declared it.
 */
export const APPEARING_MS = 2_000

export function notFound(queueName: string): SubmitAnswer {
  const { code, text } = queueRefusal('queue_not_found', queueName)
  return { job_id: '', error_message: text, error_code: code, is_new: false }
}

export function claimOf(
  input: Pick<QueueInput<'queue_job_read'>, 'attempt' | 'job_id' | 'subscriber_id' | 'token'>,
): StepClaim {
  const { attempt, job_id: id, subscriber_id: consumer, token } = input
  return { id, consumer, attempt, token: token ?? undefined }
}

/** @throws JobArgumentError */
export function checkPlaces(
  queue: string,
  id: string,
  places: Readonly<Record<string, number>>,
): void {
  checkJobId(queue, id)
  for (const [argument, place] of Object.entries(places))
    if (!(Number.isInteger(place) && place >= 0 && place <= JOB_PLACE_MAX))
      throw new JobArgumentError(queue, argument, `a number from 0 to ${JOB_PLACE_MAX}`)
}

/** Returns how long a long poll may wait. */
export function waitMsOf(call: Call, askedSeconds: number): number {
  const askedMs = Math.min(askedSeconds, QUEUE_WAIT_SECONDS_MAX) * 1000
  const leftMs = call.remainingMs()
  // A poll that did not wait under a short deadline would be repeated in a busy loop.
  return Math.min(askedMs, Math.max(1, leftMs - ANSWER_MS, leftMs / 2))
}

/**
 * Returns why the jobs of a long poll are unknown, if it has failed because their queue does not
 * exist. Returns undefined if the queue has appeared meanwhile, and throws any other error again.
 */
export async function whyMissing(
  error: unknown,
  { access, jobs }: { readonly access: QueueAccess; readonly jobs: NodeJobs },
  input: Pick<QueueInput<'queue_job_status'>, 'local_only' | 'queue_name' | 'wait_seconds'>,
  call: Call,
): Promise<string | undefined> {
  if (!(error instanceof QueueNotFoundError) || input.local_only || jobs.isStopping) throw error
  // A node that has just started learns of the queues of others within a moment.
  const limitMs = waitMsOf(call, QUEUE_WAIT_SECONDS_MAX)
  if (input.wait_seconds > 0 && (await access.appears(input.queue_name, limitMs, call.signal)))
    return undefined
  if (jobs.isStopping || call.signal.aborted) throw error
  return error.message
}
