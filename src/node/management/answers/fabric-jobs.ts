/**
 * Finds the jobs of any queue of the fabric, by asking the nodes that have the queue. One node
 * answers for a queue in PostgreSQL. If nodes have separate queues of one name, all are asked.
 */

import type { ErrorForms } from '../../../core/base/index.ts'
import { nearestName } from '../../../core/telemetry/index.ts'
import { isJobCursor, isMessageId, mergedPages } from '../../../jobs/server/index.ts'
import type { FoundJobs, JobQuery } from '../../../jobs/wire/index.ts'
import {
  type JobViews,
  type QueueAddress,
  RequestRefusal,
} from '../../../observe/http-api/index.ts'
import { mergedCounts } from '../jobs/job-counts.ts'
import type { JobAnswer } from '../jobs/own-jobs.ts'
import { readersCounts, readersJob, withErrorForm } from '../jobs/readers-job.ts'
import type { FabricSources } from './fabric-sources.ts'

interface Gathered<T> {
  /** The answer of each separate queue. There is at least one. */
  readonly found: readonly T[]
  /** Names the nodes whose jobs are missing and says why, or is null if all have answered. */
  readonly missing: string | null
}

type EventsView = Omit<Awaited<ReturnType<JobViews['events']>>, 'cluster_id'>
type Ask<T> = (nodeId: string) => Promise<JobAnswer<T> | undefined>

/** @param forms This node's forms of errors, which may be stricter than those of a queue's node. */
export function jobViews(sources: FabricSources, forms: ErrorForms): JobViews {
  const { asking, details, self } = sources
  return {
    async list(queue, query, withData) {
      checkCursor(query)
      const question = { queue: queue.name, query, withData }
      const { found, missing } = await gather(sources, queue, (id) =>
        id === details.nodeId ? self.jobs(question) : asking.ask(id, 'jobs', question),
      )
      const page = mergedPages(found, query)
      const jobs = withData ? page.jobs : page.jobs.map((job) => withErrorForm(job, forms))
      return { ...page, jobs, missing }
    },

    async search(query, withData) {
      // The queues compare whole errors, so a reader could guess a value by searching for it.
      if (!withData && query.error !== undefined)
        throw new RequestRefusal(
          403,
          'only operators can search the errors of all queues; name one queue',
        )
      checkCursor(query)
      const answer = await askAnyQueueNode<FoundJobs>(
        sources,
        { jobs: [], cursor: null, is_partial: false },
        (id) =>
          id === details.nodeId ? self.searchJobs(query) : asking.ask(id, 'searchJobs', query),
      )
      const jobs = withData ? answer.jobs : answer.jobs.map((job) => withErrorForm(job, forms))
      return { ...answer, jobs }
    },

    events: (query) =>
      askAnyQueueNode<EventsView>(
        sources,
        { names: [], recent: [], is_in_development: false },
        (id) =>
          id === details.nodeId
            ? self.workflowEvents(query)
            : asking.ask(id, 'workflowEvents', query),
      ),

    async counts(queue) {
      const { found, missing } = await gather(sources, queue, (id) =>
        id === details.nodeId
          ? self.jobCounts(queue.name)
          : asking.ask(id, 'jobCounts', queue.name),
      )
      return { ...mergedCounts(found.map((one) => readersCounts(one, forms))), missing }
    },

    async detail(queue, jobId, withheld, rights) {
      const withProgress = withheld === null || rights?.withProgress === true
      const question = { queue: queue.name, id: jobId, withheld, withProgress }
      const job = await findJob(sources, queue, jobId, (id) =>
        id === details.nodeId ? self.job(question) : asking.ask(id, 'job', question),
      )
      return job.withheld === null ? job : readersJob(job, forms, { withProgress })
    },

    output(queue, jobId, from) {
      const question = { queue: queue.name, id: jobId, ...from }
      return findJob(sources, queue, jobId, (id) =>
        id === details.nodeId ? self.jobOutput(question) : asking.ask(id, 'jobOutput', question),
      )
    },
  }
}

/** Any one node that has queues answers for its whole cluster. */
async function askAnyQueueNode<T extends object>(
  { details: { clusterId: cluster_id, fabric, nodeId } }: FabricSources,
  withoutQueues: T,
  ask: (nodeId: string) => Promise<T | { readonly problem: string } | undefined>,
): Promise<T & { readonly cluster_id: string }> {
  const queues = fabric.catalog.list('queues').filter((one) => one.cluster_id === cluster_id)
  let answer: T | { readonly problem: string } | undefined
  for (const id of new Set([nodeId, ...queues.map(({ node_id }) => node_id)]))
    answer ??= await ask(id)
  answer ??= queues.length === 0 ? withoutQueues : NO_SEARCHER
  if ('problem' in answer) throw new RequestRefusal(503, answer.problem)
  return { ...answer, cluster_id }
}

function checkCursor(query: JobQuery): void {
  if (query.cursor !== undefined && !isJobCursor(query.cursor))
    throw new RequestRefusal(400, 'cursor must be the next_cursor of a page')
}

/** Returns the answer of the queue that has the job. The others answer null. */
async function findJob<T>(
  sources: FabricSources,
  queue: QueueAddress,
  jobId: string,
  ask: Ask<T | null>,
): Promise<T> {
  if (!isMessageId(jobId))
    throw new RequestRefusal(400, 'the id of a job has 1 to 128 visible ASCII characters')
  const { found, missing } = await gather(sources, queue, ask)
  const job = found.find((one) => one !== null)
  if (job !== undefined) return job
  if (missing !== null) throw new RequestRefusal(503, `job ${jobId} was not found. ${missing}`)
  throw new RequestRefusal(
    404,
    `queue ${queue.name} has no job ${jobId}. It never existed, was erased, or ended so long ago that the queue no longer keeps it`,
  )
}

/** @throws {RequestRefusal} If no node answers for the queue. */
async function gather<T>(
  { details }: FabricSources,
  { cluster, name }: QueueAddress,
  ask: Ask<T>,
): Promise<Gathered<T>> {
  const { clusterId, fabric, nameOf, nodeId } = details
  const own = cluster === clusterId ? await ask(nodeId) : undefined
  if (own !== undefined && 'found' in own && own.isShared)
    return { found: [own.found], missing: null }
  const announced = fabric.catalog.queues(name, cluster).map(({ node_id }) => node_id)
  const answers = own === undefined ? [] : [{ id: nodeId, answer: own as JobAnswer<T> | undefined }]
  const others = [...new Set(announced)].filter((id) => id !== nodeId)
  const shared = Promise.withResolvers<void>()
  const asked = others.map(async (id) => {
    const answer = await ask(id)
    answers.push({ id, answer })
    if (answer !== undefined && 'found' in answer && answer.isShared) shared.resolve()
  })
  await Promise.race([shared.promise, Promise.all(asked)])
  if (answers.length === 0) {
    const known = fabric.catalog.list('queues').filter((one) => one.cluster_id === cluster)
    const near = nearestName(name, [...new Set(known.map(({ queue_name }) => queue_name))])
    const advice = near === undefined ? ', or its node is down' : `. Did you mean ${near}?`
    throw new RequestRefusal(404, `cluster ${cluster} has no queue ${name}${advice}`)
  }
  const found: T[] = []
  const problems: string[] = []
  let status = 503
  for (const { answer = SILENCE, id } of answers) {
    if ('problem' in answer) {
      problems.push(`The jobs on ${nameOf(id)} cannot be read: ${answer.problem}.`)
      status = answer.status
    } else if (answer.isShared) return { found: [answer.found], missing: null }
    else found.push(answer.found)
  }
  if (found.length === 0) throw new RequestRefusal(status, problems.join(' '))
  return { found, missing: problems.join(' ') || null }
}

const SILENCE = { problem: 'it does not answer', status: 503 } as const
const NO_SEARCHER = { problem: 'the nodes that have queues do not answer' }
