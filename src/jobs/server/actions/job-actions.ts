/**
 * The actions that retry, cancel and signal jobs. They are named after functions such as
 * `queue_job_retry`, so that the rules for other clusters apply to both in the same way.
 */
import { Type } from 'typebox'
import { actionsOn } from '../../../cluster/contract/index.ts'
import { counted } from '../../../core/base/index.ts'
import {
  isOpenJob,
  isRetryableJob,
  JOB_RELAY_PREFIX,
  type JobQuery,
  type JobState,
  type ListedJob,
} from '../../wire/index.ts'
import { JobNotRetryableError } from '../front/jobs/job-errors.ts'
import { isAccepted } from '../front/jobs/signal-store.ts'
import type { Queue } from '../front/queue.ts'
import { cancelJob } from '../jobs/cancel-job.ts'
import { listJobs } from '../jobs/job-inspection.ts'
import { retryRefusalOf } from '../jobs/step-history.ts'
import type { QueueApi } from '../serving/queue-api.ts'
import { NothingToChangeError, queueOf } from './queue-actions.ts'

/** The number of jobs that one action retries. A retried job is in memory until it is queued. */
const RETRIED_MAX = 10_000
/** The ids are part of the audit record, as the input of the action that undoes a cancellation. */
const IDS_MAX = 500
const IDS_NAMED = 3
const PAGE_SIZE = 2_000
const RETRIED_AT_ONCE = 32

interface Choice extends Pick<JobQuery, 'error' | 'key' | 'since' | 'state' | 'until'> {
  readonly job_ids?: readonly string[]
}

interface Chosen {
  /** The oldest job comes first. */
  readonly jobs: readonly ListedJob[]
  /** The number of further jobs that match. */
  readonly left: number
}

const jobIds = (description: string) =>
  Type.Array(Type.String({ pattern: '^[!-~]{1,128}$' }), {
    description,
    minItems: 1,
    maxItems: IDS_MAX,
  })
const text = (description: string) => Type.Optional(Type.String({ description, minLength: 1 }))
const time = (description: string) => Type.Optional(Type.Number({ description, minimum: 0 }))

export const JOB_FILTERS = {
  key: text('Only jobs with this key'),
  error: text('Only jobs whose error contains this text'),
  since: time('Only jobs that were submitted at this time or later, in Unix seconds'),
  until: time('Only jobs that were submitted at this time or earlier, in Unix seconds'),
}

const action = actionsOn<QueueApi>('queue')

export const jobActions = [
  action({
    name: 'job-retry',
    privateInputs: ['error'],
    title: 'Retry',
    description: 'Run failed, cancelled or expired jobs again: selected ones, or all that match',
    done: 'asked to retry jobs',
    permission: 'operate',
    input: {
      job_ids: Type.Optional(jobIds('Ids of the jobs; default: all that match the other inputs')),
      state: Type.Optional(
        Type.Enum(['failed', 'cancelled', 'expired'], {
          description: 'Only jobs in this state; default without ids: failed',
        }),
      ),
      ...JOB_FILTERS,
    },
    async preview(queues, { input, name }) {
      const queue = queueOf(queues, name)
      const { jobs, left } = await toRetry(queue, input)
      const only = jobs.length === 1 ? jobs[0]?.job_id : undefined
      const refusal = only && (await retryRefusalOf(queue.jobs, only))
      if (refusal)
        throw new NothingToChangeError(`job ${only} of ${name} cannot be retried: ${refusal}`)
      const verb = jobs.length === 1 ? 'runs' : 'run'
      return `${jobsText(idsOf(jobs), name)} ${verb} again${leftText(left)}`
    },
    async run(queues, { at, input, isResumed, name }) {
      const queue = queueOf(queues, name)
      const { jobs, left } = await toRetry(queue, input, isResumed ? at : undefined)
      const { ids, refusals } = await retryAll(queues, queue, jobs)
      if (ids.length === 0 && refusals[0] !== undefined) throw refusals[0]
      const changed = jobs.length - ids.length - refusals.length
      const notes = [
        changed > 0 ? `; ${changed} no longer needed it` : '',
        refusals.length > 0 ? `; ${refusals.length} could not be: ${refusals[0]?.message}` : '',
        leftText(left),
      ]
      return {
        summary: `${jobsText(ids, name)} ${wasOrWere(ids)} retried${notes.join('')}`,
        details: { jobs: ids.length, refused: refusals.length, left },
      }
    },
  }),
  action({
    name: 'job-cancel',
    title: 'Cancel job',
    description: 'Cancel jobs that have not ended. A running handler is told to stop',
    done: 'asked to cancel jobs',
    permission: 'operate',
    input: { job_ids: jobIds('Ids of the jobs') },
    async preview(queues, { input, name }) {
      const ids = idsOf(await withIds(queueOf(queues, name), input, CANCELLED))
      const final = queueOf(queues, name).config.unwind_cancelled_jobs
        ? '. A run that has begun first cleans up, and cannot be retried afterwards'
        : ''
      const failing = 'Jobs that depend on a cancelled job fail, unless they chose otherwise'
      return `${jobsText(ids, name)} ${ids.length === 1 ? 'is' : 'are'} cancelled. ${failing}${final}`
    },
    async run(queues, { input, isResumed, name, reason }) {
      const queue = queueOf(queues, name)
      if (!isResumed) await withIds(queue, input, CANCELLED)
      const ids: string[] = []
      for (const id of input.job_ids)
        if (await cancelJob(queue, id, reason ?? 'an operator cancelled it')) ids.push(id)
      return {
        summary: `${jobsText(ids, name)} ${wasOrWere(ids)} cancelled`,
        details: { jobs: ids.length },
        undo:
          ids.length === 0 || queue.config.unwind_cancelled_jobs
            ? null
            : { action: 'job-retry', input: { job_ids: ids } },
      }
    },
  }),
  action({
    name: 'job-signal',
    title: 'Send signal',
    description: 'Send a signal to runs of a workflow that have not ended',
    done: 'asked to signal runs',
    privateInputs: ['value'],
    permission: 'operate',
    input: {
      job_ids: jobIds('Ids of the runs'),
      signal: Type.String({
        description: 'Name of the signal',
        minLength: 1,
        maxLength: 255,
        pattern: `^(?!${JOB_RELAY_PREFIX})`,
      }),
      value: Type.Optional(
        Type.String({
          description: 'Its value, as JSON or plain text; default: null',
          maxLength: 10_000,
        }),
      ),
    },
    async preview(queues, { input: { job_ids, signal, value = 'null' }, name }) {
      const ids = idsOf(await withIds(queueOf(queues, name), { job_ids }, SIGNALLED))
      const form = asJson(value) === value ? '' : '. Its value is not JSON, and is sent as text'
      return `signal '${signal}' is sent to ${jobsText(ids, name)}${form}`
    },
    async run(queues, { id: key, input: { job_ids, signal, value = 'null' }, name }) {
      const queue = queueOf(queues, name)
      // With the id of the order as its key, the signal arrives once even if the action is resumed.
      const sent = { key, name: signal.toWellFormed(), value: asJson(value.toWellFormed()) }
      const ids: string[] = []
      for (const id of idsOf(await withIds(queue, { job_ids }, SIGNALLED))) {
        if (isAccepted(await queue.jobs.signals.add(id, sent, 'sender'))) ids.push(id)
      }
      if (ids.length === 0)
        throw new NothingToChangeError('the runs have ended, or have too many unread signals')
      return {
        summary: `signal '${signal}' was sent to ${jobsText(ids, name)}`,
        details: { jobs: ids.length },
      }
    },
  }),
]

function asJson(text: string): string {
  try {
    JSON.parse(text)
    return text
  } catch {
    return JSON.stringify(text)
  }
}

interface Change {
  readonly done: string
  readonly isPossible: (state: JobState) => boolean
}

const RETRIED: Change = { done: 'retried', isPossible: isRetryableJob }
const SIGNALLED: Change = { done: 'signalled', isPossible: isOpenJob }
const CANCELLED: Change = { done: 'cancelled', isPossible: isOpenJob }

/**
 * @param orderedAt Set if the action runs again after a crash. Jobs that have ended since that time
 *   were not meant, or have already been retried.
 * @throws NothingToChangeError
 */
async function toRetry(queue: Queue, choice: Choice, orderedAt?: number): Promise<Chosen> {
  const isMeant = ({ ended_at }: ListedJob) =>
    (ended_at ?? 0) <= (orderedAt ?? Number.POSITIVE_INFINITY)
  const { job_ids: ids, state = 'failed', ...filters } = choice
  let jobs: ListedJob[] = []
  let count = 0
  try {
    if (ids !== undefined)
      return { jobs: (await withIds(queue, choice, RETRIED)).filter(isMeant), left: 0 }
  } catch (error) {
    if (orderedAt === undefined || !(error instanceof NothingToChangeError)) throw error
    return { jobs, left: 0 }
  }
  // The pages begin with the newest job, so the oldest ones are only known at the end.
  for (let cursor: string | null | undefined; cursor !== null;) {
    const page = await listJobs(queue.jobs, { ...filters, state, limit: PAGE_SIZE, cursor })
    const meant = page.jobs.filter(isMeant)
    count += meant.length
    jobs = [...jobs, ...meant].slice(-RETRIED_MAX)
    cursor = page.cursor
  }
  if (count > 0 || orderedAt !== undefined)
    return { jobs: jobs.reverse(), left: count - jobs.length }
  const matching = Object.keys(filters).length > 0 ? ' that match' : ''
  throw new NothingToChangeError(`${queue.name} has no ${state} jobs${matching}`)
}

/**
 * Returns those of the named jobs that match the other filters and can be changed.
 * @throws NothingToChangeError If there are none.
 */
async function withIds(queue: Queue, choice: Choice, change: Change): Promise<ListedJob[]> {
  const { job_ids: ids = [], ...filters } = choice
  const jobs: ListedJob[] = []
  for (const id of new Set(ids)) jobs.push(...(await listJobs(queue.jobs, { ...filters, id })).jobs)
  const possible = jobs.filter(({ state }) => change.isPossible(state))
  if (possible.length > 0) return possible.sort((a, b) => a.submitted_at - b.submitted_at)
  const [first] = jobs
  if (first === undefined) {
    const matching = Object.keys(filters).length > 0 ? ' that matches' : ''
    throw new NothingToChangeError(`${queue.name} has no job ${namedIds(ids)}${matching}`)
  }
  const others = jobs.length > 1 ? ', and neither can the others' : ''
  throw new NothingToChangeError(
    `job ${first.job_id} of ${queue.name} has the state ${first.state}, so it cannot be ${change.done}${others}`,
  )
}

/** Retries jobs side by side, but those with the same key one after another. */
async function retryAll(queues: QueueApi, queue: Queue, jobs: readonly ListedJob[]) {
  const ids: string[] = []
  const refusals: JobNotRetryableError[] = []
  const retry = async (alike: readonly ListedJob[]): Promise<void> => {
    for (const { job_id: id } of alike) {
      try {
        if (await queues.retryJob(queue, id)) ids.push(id)
      } catch (error) {
        if (!(error instanceof JobNotRetryableError)) throw error
        refusals.push(error)
      }
    }
  }
  for (let at = 0; at < jobs.length; at += RETRIED_AT_ONCE) {
    const byKey = Map.groupBy(jobs.slice(at, at + RETRIED_AT_ONCE), (job) => job.key ?? job)
    await Promise.all([...byKey.values()].map(retry))
  }
  return { ids, refusals }
}

function idsOf(jobs: readonly ListedJob[]): string[] {
  return jobs.map(({ job_id }) => job_id)
}

function jobsText(ids: readonly string[], queue: string): string {
  if (ids.length === 1) return `job ${ids[0]} of ${queue}`
  return `${counted(ids.length, 'job')} of ${queue}${ids.length === 0 ? '' : ` (${namedIds(ids)})`}`
}

function namedIds(ids: readonly string[]): string {
  return [...ids.slice(0, IDS_NAMED), ...(ids.length > IDS_NAMED ? ['…'] : [])].join(', ')
}

function wasOrWere(ids: readonly string[]): string {
  return ids.length === 1 ? 'was' : 'were'
}

export function leftText(left: number): string {
  return left === 0 ? '' : `; repeat the action for the ${left} newer ones`
}
