/** The operations that find, describe and retry jobs, and that hand out their failures. */

import type { Env } from '../../../core/base/index.ts'
import { RawJson } from '../../../core/wire/index.ts'
import { JOB_STATES, type JobFailure, type JobQuery, type JobReference } from '../../wire/index.ts'
import { isMessageId } from '../front/config.ts'
import { JobArgumentError, JobMovingError } from '../front/jobs/job-errors.ts'
import { errorOfJob, type JobHold } from '../front/jobs/job-store.ts'
import type { Queue } from '../front/queue.ts'
import { checkTagFilter } from '../front/tag-options.ts'
import { HOLDS_AT_ONCE } from '../jobs/job-holds.ts'
import {
  dependenciesOf,
  describeJob,
  errorDetailsOf,
  isJobCursor,
  type ListQuery,
} from '../jobs/job-inspection.ts'
import type { NodeJobs } from '../jobs/node-jobs.ts'
import { checkParentDelivery } from '../jobs/parent-delivery.ts'
import { listQueue } from '../jobs/search-jobs.ts'
import { withTaggedDetails } from '../jobs/tagged-details.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import type { Operation } from './operation.ts'
import { operation, operationAtQueue } from './operation.ts'

type Rule = readonly [holds: (value: unknown) => boolean, wanted: string]

const LIMIT_MAX = 500
const LINKED_MAX = 1_000
const text: Rule = [(value) => typeof value === 'string', 'a string']
const time: Rule = [(value) => typeof value === 'number' && value >= 0, 'a time in Unix seconds']
const FILTERS: Readonly<Record<keyof ListQuery, Rule>> = {
  state: [(value) => JOB_STATES.some((one) => one === value), `one of ${JOB_STATES.join(', ')}`],
  open: [(value) => typeof value === 'boolean', 'true or false'],
  id: [isMessageId, 'the id of a job'],
  key: text,
  tags: [
    (value) => checkTagFilter('the list of jobs', value) !== undefined,
    'an object of strings',
  ],
  user: [
    (value) => typeof value === 'string' && value !== '' && value.isWellFormed(),
    'the id of a user',
  ],
  error: text,
  since: time,
  until: time,
  limit: [
    (value) => Number.isInteger(value) && (value as number) >= 1 && (value as number) <= LIMIT_MAX,
    `a whole number from 1 to ${LIMIT_MAX}`,
  ],
  cursor: [isJobCursor, 'the cursor of an earlier page'],
  kept_from: [isMessageId, 'the id of a run'],
  unfinished: [(value) => typeof value === 'boolean', 'true or false'],
}

export function repairOperations(access: QueueAccess, jobs: NodeJobs, env: Env): Operation[] {
  return [
    operationAtQueue(access, 'queue_job_list', (queue, { query }) =>
      listQueue(access, queue, queryIn(queue.name, query)),
    ),
    operation('queue_job_details', (input, call) => {
      const { job_id: id, with_data: withData } = input
      return jobs.at(input, call, { with_data: withData }, (queue) =>
        describeJob(queue.jobs, id, { withData }).then((job) => withTaggedDetails(queue.jobs, job)),
      )
    }),
    operation('queue_job_retry', async (input, call) => {
      await checkParentDelivery(env, access, input)
      const { cause, job_id: id, queue_name: name } = input
      return jobs.change(input, call, { cause }, (queue) =>
        jobs.retry(queue, id, cause === null ? undefined : referenceIn(name, cause)),
      )
    }),
    operationAtQueue(access, 'queue_job_dependencies', async (queue, input) => {
      const { job_id: id, max_bytes: bytesMax, offset } = input
      return {
        dependencies: await dependenciesOf(queue.jobs, id, Math.max(0, offset), bytesMax as number),
      }
    }),
    operationAtQueue(access, 'queue_job_link', async (queue, { job_ids: ids, parent }) => {
      if (ids.length > LINKED_MAX || !ids.every(isMessageId))
        throw new JobArgumentError(queue.name, 'job_ids', `at most ${LINKED_MAX} ids of jobs`)
      await jobs.link(queue, ids, referenceIn(queue.name, parent))
      return {}
    }),
    operationAtQueue(access, 'queue_job_hold', async (queue, { change, holds }) => {
      if (holds.length > HOLDS_AT_ONCE || !holds.every(isHold))
        throw new JobArgumentError(queue.name, 'holds', `at most ${HOLDS_AT_ONCE} of {job_id, key}`)
      if (change !== 'place' && change !== 'release')
        throw new JobArgumentError(queue.name, 'change', 'place or release')
      await jobs.setHolds(queue, holds, change)
      return {}
    }),
    operationAtQueue(access, 'queue_job_take_failure', async (queue) => {
      const failure = await takeFailure(queue)
      if (failure) jobs.failingHooks.handedOut(queue.name, failure.job_id, failure.receipt)
      return { failure }
    }),
    operationAtQueue(access, 'queue_job_settle_failure', async (queue, input) => {
      const { is_handled: isHandled, job_id: id, receipt } = input
      if (!/^\d{1,15}(\.\d+)?$/.test(receipt))
        throw new JobArgumentError(queue.name, 'receipt', 'the receipt of a failure')
      if (access.isMerging(queue) && (await queue.moves?.copiesOf([id]))?.[0] === undefined)
        throw new JobMovingError(queue.name, id)
      await queue.jobs.settleFailure(id, Number(receipt), isHandled ? 'handled' : 'busy')
      if (isHandled) jobs.failingHooks.handled(queue.name, id, receipt)
      return {}
    }),
  ]
}

function isHold(given: unknown): given is JobHold {
  const hold = given as JobHold | null
  return isMessageId(hold?.job_id) && isMessageId(hold?.key)
}

/** The failures of a tenant whose key is gone must not keep the hooks of others waiting. */
const UNREADABLE_SKIPS_MAX = 1_000

async function takeFailure(
  queue: Queue,
  skipsLeft = UNREADABLE_SKIPS_MAX,
): Promise<JobFailure | null> {
  const { encryption, jobs } = queue
  const id = await jobs.leaseFailure()
  const job = id === undefined ? undefined : await jobs.stored(id)
  // The job may have been retried in between.
  if (job?.state !== 'failed' && job?.state !== 'expired' && job?.state !== 'cancelled') return null
  // Another process may have the key, and gets the failure when this lease has ended.
  if (encryption.refusalOf(job.id, { message: job.message }) !== undefined)
    return skipsLeft > 0 ? takeFailure(queue, skipsLeft - 1) : null
  return {
    job_id: job.id,
    receipt: String(job.sinceMs),
    state: job.state,
    error: errorOfJob(job.state, job.error) ?? job.state,
    ...(await errorDetailsOf(jobs, job)),
    attempts: job.attempts,
    payload: new RawJson(job.message?.payload ?? 'null'),
    headers: job.message?.options.headers ?? undefined,
  }
}

/** @throws {JobArgumentError} If a filter is unknown or has an invalid value. */
export function queryIn(queue: string, given: object | null): JobQuery {
  const filters = Object.entries(given ?? {}).filter(([, value]) => (value ?? null) !== null)
  for (const [filter, value] of filters) {
    if (!Object.hasOwn(FILTERS, filter))
      throw new JobArgumentError(
        queue,
        `the name of the filter '${filter}'`,
        `one of ${Object.keys(FILTERS).join(', ')}`,
      )
    const [holds, wanted] = FILTERS[filter as keyof JobQuery]
    if (!holds(value)) throw new JobArgumentError(queue, filter, wanted)
  }
  return Object.fromEntries(filters)
}

/** @throws {JobArgumentError} If `given` is not a valid job reference. */
export function referenceIn(queue: string, given: object): JobReference {
  const { job_id, queue_name } = given as Partial<JobReference>
  if (typeof queue_name === 'string' && isMessageId(job_id)) return { queue_name, job_id }
  throw new JobArgumentError(queue, 'another job', 'given as {"queue_name": …, "job_id": …}')
}
