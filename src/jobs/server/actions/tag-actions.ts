/**
 * The actions that cancel or retry all runs and jobs with some tags, in every queue of the cluster.
 * Other nodes are given the ids of the jobs, so no release can mistake the filter for "all".
 */
import { Type } from 'typebox'
import {
  type ActionOrder,
  type ActionOutcome,
  type ActionSubject,
  actionsOn,
} from '../../../cluster/contract/index.ts'
import { counted } from '../../../core/base/index.ts'
import { errorLine, workflowOfQueue } from '../../../core/wire/index.ts'
import {
  type FoundJob,
  JOB_RELAY_PREFIX,
  type JobDetails,
  type JobQuery,
  type JobReference,
} from '../../wire/index.ts'
import { parseTagFilter } from '../front/tag-options.ts'
import type { JobService } from '../service/job-service.ts'
import type { QueueApi } from '../serving/queue-api.ts'
import { JOB_FILTERS, leftText } from './job-actions.ts'
import { NothingToChangeError } from './queue-actions.ts'

const CHANGED_MAX = 10_000
const PAGE_SIZE = 500
const QUEUES_NAMED = 5
const CALL = { timeoutMs: 30_000 }

type Order = ActionOrder<JobQuery & { readonly queue?: string }>

interface Chosen {
  /** The oldest comes first, so that a run is cancelled before it can see its children fail. */
  readonly jobs: readonly FoundJob[]
  /** The number of further jobs that match. */
  readonly left: number
}

/** Any one node that has queues acts for its whole cluster. */
export const tagsSubject: ActionSubject<QueueApi> = {
  announcedBy(catalog, cluster) {
    const queues = catalog.list('queues').filter(({ cluster_id }) => cluster_id === cluster)
    return [...new Set(queues.map(({ node_id }) => node_id))]
  },
  partOf: () => 'cluster',
}

const action = actionsOn<QueueApi>('tags')
const queue = Type.Optional(
  Type.String({ description: 'Only the jobs of this queue', minLength: 1 }),
)

export const tagActions = [
  action({
    name: 'cancel',
    title: 'Cancel all jobs',
    description: 'Cancel all open runs and jobs with these tags (NAME=VALUE, separated by commas)',
    done: 'used to cancel jobs',
    permission: 'operate',
    calls: ['queue_job_list', 'queue_job_cancel'],
    input: { queue },
    async preview({ service }, order) {
      const { jobs, left } = await choose(service, order, { open: true })
      return `${jobsText(jobs)} will be cancelled${leftText(left)}. A run that cleans up cannot be retried afterwards`
    },
    async run({ service }, order) {
      const reason = order.reason ?? 'an operator cancelled it'
      return changeAll(await choose(service, order, { open: true }), 'cancelled', async (job) => {
        const answer = await service.call('queue_job_cancel', { ...job, reason }, CALL)
        const { cancelled, state } = answer as { cancelled: boolean; state: string }
        // The job's run may just have cancelled it.
        return cancelled || state === 'cancelled'
      })
    },
  }),
  action({
    name: 'retry',
    privateInputs: ['error'],
    title: 'Retry all jobs',
    description: 'Retry all failed runs and jobs with these tags (NAME=VALUE, separated by commas)',
    done: 'used to retry jobs',
    permission: 'operate',
    calls: ['queue_job_list', 'queue_job_retry'],
    input: {
      queue,
      state: Type.Optional(
        Type.Enum(['failed', 'cancelled', 'expired'], {
          description: 'Only jobs in this state; default: failed',
        }),
      ),
      ...JOB_FILTERS,
    },
    async preview({ service }, order) {
      const { jobs, left } = await choose(service, order, { state: 'failed' })
      return `${jobsText(jobs)} will run again${leftText(left)}`
    },
    async run({ service }, order) {
      return changeAll(
        await choose(service, order, { state: 'failed' }),
        'retried',
        async (job) => {
          const answer = await service.call('queue_job_retry', job, CALL)
          return (answer as { retried: boolean }).retried
        },
      )
    },
  }),
]

/** @throws {NothingToChangeError} If no job matches, unless the action is resumed after a crash. */
async function choose(service: JobService, order: Order, defaults: JobQuery): Promise<Chosen> {
  const { queue: only, ...filters } = order.input
  const tags = parseTagFilter('the action', order.name)
  const query = { ...defaults, ...filters, tags, limit: PAGE_SIZE }
  const isMeant = async (job: FoundJob): Promise<boolean> => {
    // A job that has begun or ended since the order was not meant, or has already been changed.
    if (order.isResumed && (job.ended_at ?? job.submitted_at) > order.at) return false
    return query.open || only !== undefined || !(await belongsToRun(service, job))
  }
  let jobs: FoundJob[] = []
  let count = 0
  for (let cursor: string | null | undefined; cursor !== null; ) {
    const page = await service.search({ ...query, cursor }, only)
    const verdicts = await Promise.all(page.jobs.map(isMeant))
    const meant = page.jobs.filter((_, at) => verdicts[at])
    count += meant.length
    jobs = [...jobs, ...meant].slice(-CHANGED_MAX)
    cursor = page.cursor
  }
  if (count > 0 || order.isResumed) return { jobs: jobs.reverse(), left: count - jobs.length }
  const place = only === undefined ? '' : ` of queue ${only}`
  const others =
    query.open || only
      ? ''
      : '. The jobs and children of a run are retried only through that run, or if their queue is named'
  throw new NothingToChangeError(
    `no ${query.state ?? 'open'} run or job${place} matches ${order.name}${others}`,
  )
}

/**
 * Returns whether a run has started the job. If that run has failed, its retry
 * repeats the job. Otherwise it has dealt with the failure, and does not expect the job to run.
 */
async function belongsToRun(
  service: JobService,
  { job_id, queue_name }: JobReference,
): Promise<boolean> {
  const asked = { queue_name, job_id, with_data: false }
  const job = (await service.call('queue_job_details', asked, CALL)) as JobDetails | null
  return job?.parents.some((parent) => parent.job_id.startsWith(JOB_RELAY_PREFIX)) === true
}

/** A job that cannot be changed does not keep the others from it. */
async function changeAll(
  { jobs, left }: Chosen,
  done: string,
  change: (job: JobReference) => Promise<boolean>,
): Promise<ActionOutcome> {
  const changed: FoundJob[] = []
  const errors: unknown[] = []
  for (const job of jobs) {
    try {
      if (await change({ queue_name: job.queue_name, job_id: job.job_id })) changed.push(job)
    } catch (error) {
      errors.push(error)
    }
  }
  if (changed.length === 0 && errors.length > 0) throw errors[0]
  const needless = jobs.length - changed.length - errors.length
  const notes = [
    needless > 0 ? `; ${needless} no longer needed it` : '',
    errors.length > 0 ? `; ${errors.length} could not be: ${errorLine(errors[0])}` : '',
    leftText(left),
  ]
  return {
    summary: `${jobsText(changed)} ${changed.length === 1 ? 'was' : 'were'} ${done}${notes.join('')}`,
    details: { jobs: changed.length, refused: errors.length, left },
  }
}

function jobsText(jobs: readonly FoundJob[]): string {
  const groups = [...Map.groupBy(jobs, ({ queue_name }) => queue_name)].sort(
    ([a, ofA], [b, ofB]) => ofB.length - ofA.length || (a < b ? -1 : 1),
  )
  const texts = groups.slice(0, QUEUES_NAMED).map(([name, { length }]) => {
    const workflow = workflowOfQueue(name)
    return `${counted(length, workflow ? 'run' : 'job')} of ${workflow ?? name}`
  })
  const others = groups.slice(QUEUES_NAMED).flatMap(([, all]) => all).length
  if (others > 0) texts.push(`${others} of other queues`)
  return new Intl.ListFormat('en-GB').format(texts) || 'no jobs'
}
