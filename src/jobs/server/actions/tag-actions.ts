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
import type { FoundJob, JobQuery, JobReference } from '../../wire/index.ts'
import { parseTagFilter } from '../front/tag-options.ts'
import type { JobService } from '../service/job-service.ts'
import type { QueueApi } from '../serving/queue-api.ts'
import { JOB_FILTERS, leftText } from './job-actions.ts'
import { NothingToChangeError } from './queue-actions.ts'
import { RunTies } from './run-ties.ts'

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
  /** The number of jobs that match, and are left to their runs. */
  readonly skipped: number
  /** The end of a sentence, which reports both numbers. */
  readonly rest: string
}

/** Any one node that has queues acts for its whole cluster. */
export const clusterSubject: ActionSubject<QueueApi> = {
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
      const { jobs, rest } = await choose(service, order, { open: true })
      return `${jobsText(jobs)} will be cancelled${rest}. A run that cleans up cannot be retried afterwards`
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
      const { jobs, rest } = await choose(service, order, { state: 'failed' })
      return `${jobsText(jobs)} will run again${rest}`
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
  // A job that has begun or ended since the order was not meant, or has already been changed.
  const isMeant = (job: FoundJob) =>
    !order.isResumed || (job.ended_at ?? job.submitted_at) <= order.at
  const isSkipped = async (ties: RunTies, job: FoundJob) =>
    query.open ? ties.isCleanup(job) : only === undefined && ties.isLeftToRun(job)
  let jobs: FoundJob[] = []
  let count = 0
  let skipped = 0
  for (let cursor: string | null | undefined; cursor !== null;) {
    const page = await service.search({ ...query, cursor }, only)
    const meant = page.jobs.filter(isMeant)
    const ties = new RunTies(service)
    const skips = await Promise.all(meant.map((job) => isSkipped(ties, job)))
    const chosen = meant.filter((_, at) => !skips[at])
    count += chosen.length
    skipped += meant.length - chosen.length
    jobs = [...jobs, ...chosen].slice(-CHANGED_MAX)
    cursor = page.cursor
  }
  const left = count - jobs.length
  const why = query.open
    ? 'in the cleanup after an earlier cancellation'
    : 'started by a run (name a queue to retry such jobs directly)'
  const rest = `${skipped > 0 ? `; skipped: ${skipped} ${why}` : ''}${leftText(left)}`
  if (count > 0 || order.isResumed) return { jobs: jobs.reverse(), left, skipped, rest }
  const place = only === undefined ? '' : ` of queue ${only}`
  throw new NothingToChangeError(
    `no ${query.state ?? 'open'} run or job${place} matches ${order.name}${rest}`,
  )
}

/** A job that cannot be changed does not keep the others from it. */
async function changeAll(
  { jobs, left, rest, skipped }: Chosen,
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
    rest,
  ]
  return {
    summary: `${jobsText(changed)} ${changed.length === 1 ? 'was' : 'were'} ${done}${notes.join('')}`,
    details: { jobs: changed.length, refused: errors.length, left, skipped },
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
