/** Lists jobs and describes them, in the same way for every {@link JobStore}. */

import type { ErrorForms } from '../../../core/base/index.ts'
import { hasErrorPattern, hasErrorText } from '../../../core/telemetry/index.ts'
import { ownerOfJob, RawJson, userJobPrefix } from '../../../core/wire/index.ts'
import {
  hasEnded,
  isFailure,
  JOB_PARTS,
  type JobScan,
  type ScannedJob,
} from '../../storage/index.ts'
import {
  type DependencyOutcome,
  hasTags,
  isOpenJob,
  isRetryableJob,
  JOB_RELAY_PREFIX,
  type JobDetails,
  type JobPage,
  type JobQuery,
  type JobReference,
  type JobState,
  type ListedJob,
} from '../../wire/index.ts'
import {
  type AttemptError,
  dependencyPart,
  inheritedErrorIn,
  outcomeIn,
  placeOf,
} from '../front/jobs/job-parts.ts'
import { errorOfJob, type JobStore, type StoredJob } from '../front/jobs/job-store.ts'
import { keptIdPrefix } from '../front/jobs/kept-ids.ts'
import { lackIn } from '../front/jobs/run-waits.ts'
import { RunOrigin } from './run-origin.ts'
import { type DescribeOptions, describeSteps, retryRefusalOf } from './step-history.ts'

/** The number of jobs that one request examines. It bounds the time of a search for a text. */
const EXAMINED_MAX = 5_000
const PAGE_SIZE = 50
const LISTED_AT_ONCE = 500
const PARENTS_LISTED = 1_000
const FAILED_STATES = ['failed', 'cancelled', 'expired', 'removed']
const OPEN_STATES = ['blocked', 'queued', 'suspended']
export const ENDED_STATES: readonly string[] = ['completed', ...FAILED_STATES]
export const STORED_STATES: readonly string[] = [...OPEN_STATES, ...ENDED_STATES]
/** The start of the year 10000, and a text that sorts after every id. */
export const LATEST: JobScan['before'] = { submittedMs: 253_402_300_800_000, id: '\x7f' }

/** The filters that the dispatcher of events can use besides those of applications. */
export interface ListQuery extends JobQuery {
  /** Only the kept runs that have had this id are listed. */
  readonly kept_from?: string | undefined
  /** Only the jobs that are open, have failed or have expired are listed. */
  readonly unfinished?: boolean | undefined
}

/**
 * Lists a page of jobs. The caller must have validated the query.
 * @param forms Given for a reader, who could otherwise guess a value by searching for it.
 */
export async function listJobs(
  store: JobStore,
  query: ListQuery,
  forms?: ErrorForms,
): Promise<JobPage> {
  const { cursor, id, key, limit = PAGE_SIZE, since = 0, state, tags, until, user } = query
  const running = state === 'running' && id === undefined ? await store.runningIds() : undefined
  const ids = id === undefined ? running : [id]
  const idPrefix = query.kept_from ? keptIdPrefix(query.kept_from) : user && userJobPrefix(user)
  const filter = {
    idPrefix,
    ids,
    key,
    tags,
    states: statesOf(query),
    sinceMs: millisecondsOf(since),
  }
  let before = until === undefined ? LATEST : { ...LATEST, submittedMs: millisecondsOf(until) }
  if (cursor !== undefined) before = positionIn(cursor)
  const isWanted = matcherOf(query, forms)
  const found: ScannedJob[] = []
  // The small first scan fills the page, unless a filter has no index.
  for (const max of [limit + 1, EXAMINED_MAX - limit - 1]) {
    const jobs = await store.scan(
      { ...filter, before, max },
      { awaitsKeys: query.error !== undefined },
    )
    found.push(...jobs.filter(isWanted))
    const page = found.slice(0, limit)
    const last = found.length > limit ? page.at(-1) : undefined
    if (last !== undefined || jobs.length < max)
      return { jobs: page.map(listed), cursor: last ? cursorOf(last) : null, is_partial: false }
    before = jobs.at(-1) as ScannedJob
  }
  return { jobs: found.map(listed), cursor: cursorOf(before), is_partial: found.length < limit }
}

/** Returns the ids of the kept runs that have had this id. */
export async function keptRunsOf(store: JobStore, id: string): Promise<string[]> {
  return (await listAllJobs(store, { kept_from: id })).map(({ job_id }) => job_id)
}

export async function listAllJobs(store: JobStore, query: ListQuery): Promise<ListedJob[]> {
  const all: ListedJob[] = []
  for await (const job of jobsOfPages((page) => listJobs(store, { ...query, ...page })))
    all.push(job)
  return all
}

/** Yields the jobs of all pages of a list, newest first. */
export async function* jobsOfPages(
  list: (page: Pick<JobQuery, 'cursor' | 'limit'>) => Promise<JobPage>,
): AsyncGenerator<ListedJob> {
  for (let cursor: string | null | undefined; cursor !== null;) {
    const page: JobPage = await list({ cursor, limit: LISTED_AT_ONCE })
    yield* page.jobs
    cursor = page.cursor
  }
}

/** Returns the newest jobs that ended without a result, as many as one search examines. */
export async function unsuccessfulJobs(store: JobStore) {
  const jobs = await store.scan({
    states: FAILED_STATES,
    sinceMs: 0,
    before: LATEST,
    max: EXAMINED_MAX,
  })
  return {
    jobs: jobs.filter(matcherOf({})).map(listed),
    examined: jobs.length,
    isPartial: jobs.length === EXAMINED_MAX,
  }
}

/** Combines the pages that separate queues of one name have returned for the same query. */
export function mergedPages(pages: readonly JobPage[], { limit = PAGE_SIZE }: JobQuery): JobPage {
  if (pages.length === 1) return pages[0] as JobPage
  const at = (job: ListedJob) => ({ id: job.job_id, submittedMs: millisecondsOf(job.submitted_at) })
  // Beyond the newest cursor, one of the queues may have jobs that it has not reported yet.
  const [end] = pages.flatMap(({ cursor }) => (cursor ? positionIn(cursor) : [])).sort(newestFirst)
  const certain = pages
    .flatMap(({ jobs }) => jobs)
    .filter((job) => end === undefined || newestFirst(at(job), end) <= 0)
    .sort((a, b) => newestFirst(at(a), at(b)))
  const jobs = certain.slice(0, limit)
  const next = certain.length > limit ? at(jobs.at(-1) as ListedJob) : end
  const isPartial = next !== undefined && jobs.length < limit
  return { jobs, cursor: next === undefined ? null : cursorOf(next), is_partial: isPartial }
}

function newestFirst(a: JobScan['before'], b: JobScan['before']): number {
  return b.submittedMs - a.submittedMs || Number(a.id < b.id) - Number(a.id > b.id)
}

export function isJobCursor(given: unknown): boolean {
  return typeof given === 'string' && /^\d{1,15}(\.\d{1,9})? [!-~]{1,128}$/.test(given)
}

/** Returns null if the queue does not know the job. */
export async function describeJob(
  store: JobStore,
  id: string,
  options: DescribeOptions,
): Promise<JobDetails | null> {
  const { withData, withErrors = withData } = options
  const origin = new RunOrigin()
  const [job, [report], parents, steps] = await Promise.all([
    store.stored(id),
    store.reports([id]),
    parentsOf(store, id),
    describeSteps(store, id, options, origin),
  ])
  if (job === undefined || report === undefined) return null
  const { attemptLog, children, message } = job
  const input = withData ? origin.input(message !== undefined) : undefined
  return {
    ...listed(job),
    ...steps,
    ...(origin.releases.size > 0 && { releases: [...origin.releases] }),
    ...(input && { kept_input: input }),
    attempt_log: attemptLog,
    ...(withErrors && (await errorDetailsOf(store, job))),
    progress: report.progress,
    parents,
    children,
    waits_for: report.waits_for,
    ...(job.state === 'suspended' && (await obstacleOf(store, job))),
    can_retry:
      isRetryableJob(job.state as JobState) &&
      message !== undefined &&
      (await retryRefusalOf(store, id)) === undefined,
    payload: withData && message !== undefined ? new RawJson(message.payload) : null,
    result: withData ? report.result : null,
  }
}

/** Returns what a suspended run waits for, unless that is an ordinary wait of one of its steps. */
async function obstacleOf(
  store: JobStore,
  { id, wait }: StoredJob,
): Promise<Pick<JobDetails, 'delayed_until' | 'slot_holders' | 'wait_reason'>> {
  const hold = await store.slots.slotWaitOf(id)
  if (hold === undefined) return wait && lackIn(wait) ? { wait_reason: wait.reason } : {}
  const { dueMs, hasRivals, holders: slot_holders } = hold
  if (dueMs !== null)
    return { slot_holders, wait_reason: 'the end of its start delay', delayed_until: dueMs / 1000 }
  const wait_reason = hasRivals
    ? 'the end of the other runs with its replaceKey'
    : 'a slot of its key'
  return { slot_holders, wait_reason }
}

/**
 * Returns what the handler threw, if that was in the job's latest ended attempt. The stored error
 * may be older, because a timeout, a retry or `queue_nack` does not replace it.
 * A job that has failed because of a dependency has the error of that dependency.
 */
export async function errorDetailsOf(
  store: JobStore,
  job: StoredJob,
): Promise<Pick<JobDetails, 'error_details'>> {
  const { attemptLog, attempts, cause, id, state } = job
  if (state === 'failed' && cause !== null) return inheritedErrorOf(store, job)
  const running = Number(state === 'running')
  const last = attemptLog.at(-1 - running)
  const mayHaveFailed = state === 'failed' || state === 'waiting' || state === 'running'
  if (!mayHaveFailed || last?.attempt !== attempts - running) return {}
  const [part] = await store.parts(id, JOB_PARTS.error, '')
  if (part === undefined) return {}
  const { attempt, ended_at, error } = JSON.parse(part.value) as AttemptError
  return attempt === last.attempt && ended_at === last.ended_at ? { error_details: error } : {}
}

async function inheritedErrorOf(
  store: JobStore,
  { error: shown, id }: StoredJob,
): Promise<Pick<JobDetails, 'error_details'>> {
  const [part] = await store.parts(id, JOB_PARTS.inheritedError, '')
  const error = part && inheritedErrorIn(part, shown ?? '')
  return error === undefined ? {} : { error_details: error }
}

export async function parentsOf(store: JobStore, id: string): Promise<JobReference[]> {
  const parts = await store.parts(id, JOB_PARTS.parent, '')
  return parts.slice(0, PARENTS_LISTED).map(({ value }) => JSON.parse(value) as JobReference)
}

/**
 * Returns the stored outcomes of a job's dependencies, starting at index `offset`. It returns as
 * many as fit in `bytesMax`, but at least one. The list is empty if `offset` is past the last one.
 */
export async function dependenciesOf(
  store: JobStore,
  id: string,
  offset: number,
  bytesMax: number,
): Promise<DependencyOutcome[]> {
  const afterName = offset === 0 ? '' : dependencyPart(offset - 1)
  const [job, parts] = await Promise.all([
    store.stored(id),
    store.parts(id, JOB_PARTS.dependency, afterName),
  ])
  const outcomes: DependencyOutcome[] = []
  let bytes = 0
  for (const { name, value } of parts) {
    const child = job?.children[offset + outcomes.length]
    if (child === undefined || placeOf(name) !== offset + outcomes.length) break
    bytes += Buffer.byteLength(value) + Buffer.byteLength(JSON.stringify(child)) + 64
    if (bytes > bytesMax && outcomes.length > 0) break
    outcomes.push({ ...child, ...outcomeIn(value) })
  }
  return outcomes
}

function statesOf({ error, open, state }: JobQuery): readonly string[] {
  if (state === undefined && open === true) return OPEN_STATES
  if (state === undefined) return error === undefined ? STORED_STATES : FAILED_STATES
  return [state === 'waiting' || state === 'running' ? 'queued' : state]
}

function matcherOf(
  { error, key, open, state, tags, unfinished, user }: ListQuery,
  forms?: ErrorForms,
): (job: ScannedJob) => boolean {
  const text = error?.toLowerCase()
  const formOf = (found: string | null) => found && (forms?.text(found) ?? found)
  const isSought = (found: string | null): boolean =>
    found !== null && (hasErrorText(found, text ?? '') || hasErrorPattern(found, error ?? ''))
  return (job) =>
    !job.id.startsWith(JOB_RELAY_PREFIX) &&
    (state === undefined || job.state === state) &&
    (open !== true || isOpenJob(job.state as JobState)) &&
    (unfinished !== true || isUnfinished(job)) &&
    (key === undefined || job.key === key) &&
    (user === undefined || ownerOfJob(job.id)?.id === user) &&
    (tags === undefined || hasTags(job.tags, tags)) &&
    (text === undefined || isSought(formOf(listedError(job))))
}

function isUnfinished({ state }: { readonly state: string }): boolean {
  return isOpenJob(state as JobState) || isFailure(state)
}

function listedError({ error, state }: ScannedJob): string | null {
  return errorOfJob(state as JobState, error)
}

function listed(job: ScannedJob): ListedJob {
  const { attempts, id, key, sinceMs, state, submittedMs, traceId } = job
  const isOpen = state === 'waiting' || state === 'running' || !hasEnded(job)
  return {
    job_id: id,
    state: state as JobState,
    key,
    trace_id: traceId,
    submitted_at: submittedMs / 1000,
    ended_at: isOpen ? null : sinceMs / 1000,
    attempts,
    error: listedError(job),
    ...(job.tags && { tags: job.tags }),
  }
}

/** Rounds to microseconds, so that the `submitted_at` of a job selects exactly that job. */
function millisecondsOf(seconds: number): number {
  return Math.min(LATEST.submittedMs, Math.round(seconds * 1e6) / 1000)
}

function cursorOf({ id, submittedMs }: JobScan['before']): string {
  return `${submittedMs} ${id}`
}

function positionIn(cursor: string): JobScan['before'] {
  const [ms, id = ''] = cursor.split(' ')
  return { submittedMs: Number(ms), id }
}

export async function hasOutput(store: JobStore, id: string): Promise<boolean> {
  return (await store.parts(id, JOB_PARTS.outputMark, '', 1)).length > 0
}
