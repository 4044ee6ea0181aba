/** What a node answers about the jobs of its own queues, to itself and to other nodes. */

import { commands, errorFormsOf } from '../../../core/telemetry/index.ts'
import {
  type EventsReport,
  errorLine,
  type JobDetail,
  type JobOutput,
} from '../../../core/wire/index.ts'
import {
  describeJob,
  type EventsQuery,
  hasOutput,
  listJobs,
  type Queue,
  type QueueApi,
  queueSystem,
  reportEvents,
} from '../../../jobs/server/index.ts'
import type { FoundJobs, JobPage, JobQuery } from '../../../jobs/wire/index.ts'
import { shownJob, shownRow } from '../../../jobs/wire/index.ts'
import type { RunningFabric } from '../../host/index.ts'
import { countJobs } from './job-counts.ts'
import { readersJob, shownWithForms, withErrorForm } from './readers-job.ts'

/** The answer of a node that has the queue. A node without the queue answers undefined. */
export type JobAnswer<T> =
  | { readonly found: T; readonly isShared: boolean }
  | { readonly problem: string; readonly status: 403 | 503 }

export interface ListQuestion {
  readonly queue: string
  readonly query: JobQuery
  /** Whether the caller may see whole errors. */
  readonly withData: boolean
}

export interface JobQuestion {
  readonly queue: string
  readonly id: string
  /** Why the caller may not see payloads, results and stack traces, or null if the caller may. */
  readonly withheld: string | null
  /** Whether the caller may see the progress. */
  readonly withProgress: boolean
}

export type OutputQuestion = Pick<JobQuestion, 'id' | 'queue'> &
  Pick<JobOutput, 'after' | 'revision'>

const OUTPUT_PAGE = { waitMs: 0, charactersMax: 100_000 }

export type JobAnswers = ReturnType<typeof ownJobAnswers>

export function ownJobAnswers({ host, remote }: Pick<RunningFabric, 'host' | 'remote'>) {
  const { settings, systems } = host
  const forms = errorFormsOf(host.env.log)

  /** Another cluster gets an answer only if it may call `fun`, which would give the same data. */
  async function answer<T>(
    name: string,
    { cluster, fun }: { readonly cluster: string; readonly fun: string },
    read: (queue: Queue) => Promise<T>,
  ): Promise<JobAnswer<T> | undefined> {
    if (remote.admission.requestRefusal(cluster, fun) !== undefined) {
      const problem = `its federation_config does not let cluster ${cluster} call ${fun}`
      return { problem, status: 403 }
    }
    const queue = systems.of(queueSystem).api?.get(name)
    if (queue === undefined) return undefined
    try {
      return { found: await read(queue), isShared: queue.shared !== undefined }
    } catch (error) {
      return { problem: errorLine(error), status: 503 }
    }
  }

  function schedulesOf(name: string, cluster: string) {
    const schedules = systems.of(queueSystem).api?.registry.info(name)?.schedules ?? []
    return remote.admission.allows(cluster, 'queue_info') ? schedules : []
  }

  async function readOutput(
    queue: Queue,
    { after, id, revision }: OutputQuestion,
  ): Promise<JobOutput | null> {
    const request = { after, revision, ...OUTPUT_PAGE }
    const page = await systems.of(queueSystem).api?.outputs.read(queue, id, request)
    if (page === undefined || page.end?.state === 'unknown') return null
    return { ...page, chunks: page.chunks.map(([offset, json]) => ({ offset, json })) }
  }

  const list = ({ query, queue, withData }: ListQuestion, cluster = settings.clusterId) =>
    answer(queue, { cluster, fun: 'queue_job_list' }, async ({ jobs }): Promise<JobPage> => {
      const isWhole = withData && settings.mgmtEnabled
      const page = await listJobs(jobs, query, isWhole ? undefined : forms)
      const rows = isWhole ? page.jobs : page.jobs.map((job) => withErrorForm(job, forms))
      return { ...page, jobs: rows.map(shownRow) }
    })

  return {
    async jobOutput(
      question: OutputQuestion,
      cluster = settings.clusterId,
    ): Promise<JobAnswer<JobOutput | null> | undefined> {
      if (!settings.mgmtEnabled)
        return { problem: 'it shows output only with the setting mgmt_enabled', status: 403 }
      return answer(question.queue, { cluster, fun: 'queue_job_output' }, (queue) =>
        readOutput(queue, question),
      )
    },
    jobs: list,
    // Nodes of 0.8.0 ask under this name if the query has tags.
    taggedJobs: list,
    ...clusterAnswers(host),
    jobCounts: (name: string, cluster = settings.clusterId) =>
      answer(name, { cluster, fun: 'queue_job_list' }, (queue) =>
        countJobs(queue, host.env.clock.wall(), schedulesOf(name, cluster), forms),
      ),
    job: ({ id, queue, ...caller }: JobQuestion, cluster = settings.clusterId) =>
      answer(
        queue,
        { cluster, fun: 'queue_job_details' },
        async ({ jobs }): Promise<JobDetail | null> => {
          const { withheld, withProgress } = disclosureOf(settings, caller)
          const withData = withheld === null
          const job = await describeJob(jobs, id, { withData, withErrors: true })
          if (job === null) return null
          const address = [`${settings.clusterId}/${queue}`, id] as const
          const isWritten = await hasOutput(jobs, id)
          const detail = {
            ...(withData ? shownJob(job) : shownWithForms(job, forms)),
            withheld,
            ...(isWritten && { has_output: true }),
            commands: [
              commands.jobShow(...address),
              ...(isWritten ? [commands.jobTail(...address)] : []),
            ],
          }
          return withData ? detail : readersJob(detail, forms, { withProgress })
        },
      ),
  }
}

/** A caller sees what both the asked node and this node allow. */
function disclosureOf(
  { mgmtEnabled, mgmtShowProgress, name }: RunningFabric['host']['settings'],
  caller: Pick<JobQuestion, 'withheld' | 'withProgress'>,
) {
  const withProgress = caller.withProgress && (mgmtEnabled || mgmtShowProgress)
  const ofNode = mgmtEnabled
    ? null
    : `Payloads, results${withProgress ? '' : ', progress'} and whole errors are not shown, because the queue's node ${name} does not have the setting mgmt_enabled.`
  const withheld = caller.withProgress ? (ofNode ?? caller.withheld) : (caller.withheld ?? ofNode)
  return { withheld, withProgress }
}

/** Only the nodes of this cluster get these answers, and only from a node that has queues. */
function clusterAnswers({ settings, systems }: RunningFabric['host']) {
  return {
    async searchJobs(query: JobQuery, cluster = settings.clusterId) {
      const { api } = systems.of(queueSystem)
      return api && cluster === settings.clusterId ? search(api, query) : undefined
    },
    async workflowEvents(query: EventsQuery, cluster = settings.clusterId) {
      const { api } = systems.of(queueSystem)
      return api && cluster === settings.clusterId ? explainEvents(api, query) : undefined
    },
  }
}

async function explainEvents(
  { registry, sendsTestEvents, service }: QueueApi,
  query: EventsQuery,
): Promise<
  (EventsReport & { readonly is_in_development: boolean }) | { readonly problem: string }
> {
  try {
    const report = await reportEvents(service, await service.triggers.read(), query, registry)
    return { ...report, is_in_development: sendsTestEvents }
  } catch (error) {
    return { problem: errorLine(error) }
  }
}

async function search(
  { service }: QueueApi,
  query: JobQuery,
): Promise<FoundJobs | { readonly problem: string }> {
  try {
    const page = await service.search(query)
    const jobs = page.jobs.map((job) => ({ queue_name: job.queue_name, ...shownRow(job) }))
    return { ...page, jobs }
  } catch (error) {
    return { problem: errorLine(error) }
  }
}
