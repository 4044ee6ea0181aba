/**
 * Refuses the request of a parent run to cancel or retry its job, if the delivery that sent it is
 * over. Such a request was delayed, and the parent may since have been retried and need the job.
 * The job of an event is checked in the same way when it cancels or signals a run.
 */
import type { Env } from '../../../core/base/index.ts'
import { ownCall, ownCaller } from '../../../core/rpc/calls.ts'
import { MpregError, RawJson } from '../../../core/wire/index.ts'
import {
  EVENTS_QUEUE,
  JOB_PLACE_MAX,
  type JobHistoryPage,
  type RunMatch,
  type Tags,
} from '../../wire/index.ts'
import type { CurrentJob } from '../front/erasure-store.ts'
import { JobArgumentError } from '../front/jobs/job-errors.ts'
import type { CancellingStore } from '../front/jobs/job-store.ts'
import type { StepClaim } from '../front/jobs/step-store.ts'
import type { Queue } from '../front/queue.ts'
import type { QueueAccess } from '../registry/queue-access.ts'

type ParentDelivery = [queue: string, id: string, consumer: string, attempt: number, token: string]

export interface JobRequest {
  readonly queue_name: string
  readonly job_id: string
  readonly token: string | null
}

/** The run that has an id when the request of a match arrives may not be the one that it found. */
export interface MatchCondition {
  readonly match: RunMatch
  holds(tagsOfRun: Tags | undefined): boolean
}

const TYPES = 'string,string,string,number,string'
const ANSWER_MS = 5_000

/** A worker that still has the run, as it may during a merge, repeats its request. */
class ParentDeliveryEndedError extends MpregError {
  override readonly name = 'ParentDeliveryEndedError'
  readonly code = 'parent_delivery_ended'
}

/**
 * The request goes ahead if the parent's queue cannot be asked.
 * Otherwise a node without a route to that queue could never cancel the job. That of an event is
 * refused, and its job is retried.
 */
export async function checkParentDelivery(
  env: Env,
  access: QueueAccess,
  request: JobRequest,
): Promise<void> {
  if (request.token === null) return
  const [queue, id, consumer, attempt, token] = deliveryIn(request.queue_name, request.token)
  const { signal } = new AbortController()
  const call = ownCall(env, ownCaller(access.clusterId), 'queue_job_read', ANSWER_MS, signal)
  const claim = { job_id: id, subscriber_id: consumer, attempt, token }
  const kwargs = () => ({ ...claim, steps: JOB_PLACE_MAX, signals: JOB_PLACE_MAX })
  const read = async () => {
    const answer = await access.at(queue, false, call, kwargs, ({ jobs }) =>
      jobs.steps.history(id, JOB_PLACE_MAX, JOB_PLACE_MAX, { id, consumer, attempt, token }),
    )
    return (answer instanceof RawJson ? answer.parse() : answer) as JobHistoryPage
  }
  const isHeld = (await read().catch(() => undefined))?.is_held ?? queue !== EVENTS_QUEUE
  if (!isHeld)
    throw new ParentDeliveryEndedError(
      `job ${request.job_id} of queue ${request.queue_name} was not changed, because the request comes from a delivery of run ${id} that has ended`,
    )
}

/**
 * Changes the run that had this id before `check` passed, or else resolves with undefined. Even if
 * this process freezes, the change never reaches a run that takes the id later.
 * @param change Its store does not encrypt. A signal with data goes to the queue's own store, and
 *   must name the run's `beganMs`.
 */
export async function changePresentRun<T>(
  { erasure }: Queue,
  id: string,
  check: () => Promise<void>,
  change: (jobs: CancellingStore, run: CurrentJob) => Promise<T>,
): Promise<T | undefined> {
  const run = await erasure.current(id)
  await check()
  if (run === undefined) return undefined
  return erasure.withInstance(run, async (jobs) => {
    const present = await erasure.current(id)
    return present?.beganMs === run.beganMs ? change(jobs, present) : undefined
  })
}

export function tokenOfEvent({ attempt, consumer, id, token = '' }: StepClaim): string {
  return JSON.stringify([EVENTS_QUEUE, id, consumer, attempt, token] satisfies ParentDelivery)
}

/** @throws JobArgumentError */
export function isFromEvent({ queue_name: queue, token }: JobRequest): boolean {
  return token !== null && deliveryIn(queue, token)[0] === EVENTS_QUEUE
}

/** @throws JobArgumentError */
function deliveryIn(queue: string, text: string): ParentDelivery {
  try {
    const delivery = JSON.parse(text) as ParentDelivery
    if (delivery.map((one) => typeof one).join() === TYPES) return delivery
  } catch {
    // Text that is not a list gets the same error as a wrong list.
  }
  const wanted = 'the JSON of [queue_name, job_id, subscriber_id, attempt, token] of the parent'
  throw new JobArgumentError(queue, 'token', wanted)
}
