/** Tells an operator what each name triggers, and what the latest events have done. */
import { nearestName } from '../../../core/telemetry/index.ts'
import {
  applicationTags,
  type EventsReport,
  keyOfLane,
  thrownClassOf,
} from '../../../core/wire/index.ts'
import {
  EVENT_NAME_TAG,
  EVENTS_QUEUE,
  type EventOutcome,
  type JobDetails,
  type JobPage,
  type JobReport,
  type ListedJob,
  matchedFieldOf,
  mergedEffects,
  type StoredTrigger,
} from '../../wire/index.ts'
import { lateReport } from '../front/encryption/late-keys.ts'
import type { Queue } from '../front/queue.ts'
import { type EventPayload, idOfEvent, laneOf } from './event-jobs.ts'
import type { TriggersByEvent } from './trigger-table.ts'
import type { RunService } from './triggered-runs.ts'

export interface EventsQuery {
  readonly name?: string | undefined
  /** It applies only together with a name. */
  readonly id?: string | undefined
}

const CALL = { timeoutMs: 10_000 }
const JOBS_EXAMINED = 500
const EVENTS_SHOWN = 20
/** The keys of an event are read from this many of its jobs. */
const KEYED_JOBS_MAX = 10
const COPIES_SHOWN = 100

/** @param queues This node's queues. If the events are among them, late keys are not awaited. */
export async function reportEvents(
  service: RunService,
  all: TriggersByEvent,
  query: EventsQuery,
  queues?: { get(name: string): Queue | undefined },
): Promise<EventsReport> {
  const latest = await latestEvents(service, query)
  const names =
    query.name === undefined
      ? [...new Set([...all.keys(), ...latest.map(nameOf)])].sort()
      : [query.name]
  return {
    names: names.map((name) => ({
      name,
      triggers: (all.get(name) ?? []).map((one) => ({
        workflow: one.workflow,
        does: triggerText(one),
      })),
      similar: all.has(name) ? null : (nearestName(name, [...all.keys()]) ?? null),
    })),
    recent: await Promise.all(
      latest
        .slice(0, EVENTS_SHOWN)
        .map((job) => describe(service, all, job, queues?.get(EVENTS_QUEUE))),
    ),
  }
}

async function latestEvents(service: RunService, { id, name }: EventsQuery): Promise<ListedJob[]> {
  const filter =
    name && (id ? { id: idOfEvent({ name, id }) } : { tags: { [EVENT_NAME_TAG]: name } })
  const kwargs = { queue_name: EVENTS_QUEUE, query: { ...filter, limit: JOBS_EXAMINED } }
  try {
    return ((await service.call('queue_job_list', kwargs, CALL)) as JobPage).jobs.filter(nameOf)
  } catch (error) {
    if ((thrownClassOf(error) ?? Object(error).name) === 'QueueNotFoundError') return []
    throw error
  }
}

function nameOf({ tags }: ListedJob): string {
  return tags?.[EVENT_NAME_TAG] ?? ''
}

async function reportsOf(
  service: RunService,
  ids: readonly string[],
  queue: Queue | undefined,
): Promise<JobReport[]> {
  const areLate = await Promise.all(ids.map((id) => queue?.encryption.hasLateKey(id)))
  const late = ids.filter((_, at) => areLate[at]).map(lateReport)
  const others = ids.filter((_, at) => !areLate[at])
  if (others.length === 0) return late
  // A call about a single job would reject if the key of its result is missing.
  const kwargs = { queue_name: EVENTS_QUEUE, job_ids: [...others, ...others.slice(0, 1)] }
  const reports = (await service.call('queue_job_status', kwargs, CALL)) as JobReport[]
  return [...reports.slice(0, others.length), ...late]
}

async function describe(
  service: RunService,
  all: TriggersByEvent,
  job: ListedJob,
  queue: Queue | undefined,
): Promise<EventsReport['recent'][number]> {
  const read = (ids: readonly string[]) => reportsOf(service, ids, queue)
  const outcomeOf = (report?: JobReport): Partial<EventOutcome> => Object(report?.result)
  const [first] = await read([job.job_id])
  const { others = [], skipped = [] }: EventPayload =
    first?.state === 'completed' || first?.unreadable
      ? outcomeOf(first)
      : await payloadOf(service, job)
  const reports = [first as JobReport, ...(await read(others))]
  const copies = reports.slice(1).flatMap((one) => outcomeOf(one).others ?? [])
  reports.push(...(await read(copies.slice(0, COPIES_SHOWN))))
  const keys = await keysOf(service, all, job, [...others, ...copies])
  const { [EVENT_NAME_TAG]: _, ...tags } = applicationTags(job.tags)
  return {
    name: nameOf(job),
    job_id: job.job_id,
    sent_at: job.submitted_at,
    ...(keys.length > 0 && { keys }),
    ...(Object.keys(tags).length > 0 && { tags }),
    effects: mergedEffects([
      ...skipped,
      ...reports.flatMap((one) => outcomeOf(one).effects ?? []),
    ]).map(({ effect, reason = null, runId, workflow }) => ({
      workflow,
      effect,
      run_id: runId,
      reason,
    })),
    unfinished: reports
      .filter((one) => outcomeOf(one).effects === undefined)
      .map(({ attempts, job_id, state, unreadable }) => ({
        job_id,
        state: unreadable ? 'encrypted' : state,
        attempts,
      })),
  }
}

/** The order key of a job is its lane, which can be read without the key of its encryption. */
async function keysOf(
  service: RunService,
  all: TriggersByEvent,
  first: ListedJob,
  others: readonly string[],
): Promise<string[]> {
  const keyed = (all.get(nameOf(first)) ?? []).filter(({ key }) => key !== undefined)
  if (keyed.length === 0) return []
  const jobs = [first]
  for (const id of others.slice(0, KEYED_JOBS_MAX - 1)) {
    const kwargs = { queue_name: EVENTS_QUEUE, query: { id } }
    jobs.push(...((await service.call('queue_job_list', kwargs, CALL)) as JobPage).jobs)
  }
  const keys = jobs.flatMap(({ key: lane }) => {
    const key = keyOfLane(lane ?? '')
    return key && keyed.some(({ workflow }) => laneOf({ workflow, key, data: null }) === lane)
      ? key
      : []
  })
  return [...new Set(keys)]
}

/** The payload of an event's first job names its other jobs. It is empty if its key is missing. */
async function payloadOf(service: RunService, { job_id }: ListedJob): Promise<EventPayload> {
  const kwargs = { queue_name: EVENTS_QUEUE, job_id }
  const details = (await service.call(
    'queue_job_details',
    kwargs,
    CALL,
  )) as JobDetails<unknown> | null
  // The job may have completed since it was read.
  return Object(details?.payload ?? details?.result)
}

function triggerText(trigger: StoredTrigger): string {
  const { cancels, key, signals, starts } = trigger
  if (matchedFieldOf(trigger) !== undefined)
    return `${signals === undefined ? 'cancels' : 'signals'} the open runs whose starting event had its ${key}`
  const open = `${cancels ? 'cancels' : 'signals'} the open runs of its ${key}`
  if (starts === undefined) return open
  const { batch, debounce, where = {} } = starts
  const conditions = Object.entries(where).map(
    ([field, value]) => `${field} is ${JSON.stringify(value)}`,
  )
  return [
    cancels && `${open}, and`,
    signals && `${open}, or else`,
    'starts a run',
    key && !cancels && !signals && `for its ${key}`,
    batch && `with up to ${batch.max} events, within ${batch.maxMs / 1000} s`,
    debounce &&
      `after ${debounce.quietMs / 1000} s without another, within ${debounce.maxMs / 1000} s`,
    conditions.length > 0 && `if ${conditions.join(' and ')}`,
  ]
    .filter(Boolean)
    .join(' ')
}
