/** Reads what an erasure must know about one job. It works without the job's encryption key. */
import { workflowOfQueue } from '../../../core/wire/index.ts'
import { JOB_PARTS } from '../../storage/index.ts'
import {
  COLLECTOR_ID,
  EVENT_KEY_TAG,
  EVENT_RUN_HEADER,
  EVENTS_QUEUE,
  hasTags,
  isOpenJob,
  JOB_RELAY_PREFIX,
  JOB_WAITER_HEADER,
  type JobReference,
  type JobState,
  type StepRecord,
  type Tags,
  tagsIn,
} from '../../wire/index.ts'
import { descendantIn, jobOfStep, originalIn, relayIn } from '../front/jobs/descendant-parts.ts'
import { numberedParts, pagesOfParts } from '../front/jobs/job-parts.ts'
import type { StoredJob } from '../front/jobs/job-store.ts'
import { wasKeptFrom } from '../front/jobs/kept-ids.ts'
import type { Queue } from '../front/queue.ts'
import { givenMsOf, scheduledMsOf } from '../front/ticks.ts'
import { FORK_HEADER } from '../jobs/fork-run.ts'
import { keptRunsOf } from '../jobs/job-inspection.ts'
import { withPossibleIds } from '../jobs/planned-jobs.ts'
import { messagesOf } from './failures.ts'

/**
 * A job that is erased if it exists and meets the conditions. They protect a job that a run has
 * only waited for, and a later job with the same id.
 */
export interface Candidate extends JobReference {
  /** The job must be this relay, or have been submitted together with it. */
  readonly relay?: string | undefined
  /** The job must be a fork of the run with this id. */
  readonly original?: string | undefined
  /** The job's data must have been given by this time, in Unix milliseconds. */
  readonly untilMs?: number | undefined
  /** The job must have these tags. */
  readonly tags?: Tags | undefined
  /** The job must not be a collector of another workflow than this one. */
  readonly workflow?: string | undefined
}

export interface InspectedJob {
  /** Tells the job from a later one with its id. See `JobInstance`. */
  readonly beganMs: number
  /** `hook` means that the job has ended, and its `onCancelled` or `onFailed` has not. */
  readonly stage: 'open' | 'hook' | 'ended'
  /** Whether the job or its hook waits for a worker. It is absent if nothing can run. */
  readonly isUntaken?: boolean
  readonly descendants: readonly Candidate[]
  /** The places of its steps in the lines of limits. */
  readonly tickets: readonly { readonly name: string; readonly ticket: string }[]
  /** The run and the collector that a slow process or a repeated event could still add. */
  readonly expected?: readonly JobReference[]
  /** The messages of its errors, which the evidence may quote. */
  readonly errors?: readonly string[]
}

const LEAF = { stage: 'ended', descendants: [], tickets: [] } as const

/**
 * Returns null if there is nothing to erase. The kept runs that have had the id count as
 * descendants. If only they are meant, `beganMs` is 0, so that no step touches the id's holder.
 */
export async function inspectJob(queue: Queue, candidate: Candidate): Promise<InspectedJob | null> {
  const { job_id: id, original, relay, tags } = candidate
  if (candidate.workflow !== undefined && (await isOtherCollector(queue, candidate))) return null
  const holder = await inspectHolder(queue, candidate)
  const isRun = workflowOfQueue(queue.name) !== undefined && !id.startsWith(JOB_RELAY_PREFIX)
  // A parent or an original means only one run, and tags find the kept ones by themselves.
  if (!isRun || (holder !== null && (original ?? relay ?? tags) !== undefined)) return holder
  const kept: Candidate[] = []
  for (const job_id of await keptRunsOf(queue.erasure.jobs, id))
    if (await inspectJob(queue, { ...candidate, job_id })) kept.push({ ...candidate, job_id })
  if (kept.length === 0) return holder
  const job: InspectedJob = holder ?? { ...LEAF, beganMs: 0 }
  return { ...job, descendants: [...job.descendants, ...kept] }
}

async function inspectHolder(queue: Queue, candidate: Candidate): Promise<InspectedJob | null> {
  const { jobs } = queue.erasure
  const { job_id: id, relay, tags = {} } = candidate
  const job = await queue.erasure.current(id)
  if (job === undefined)
    return (await inspectLetter(queue, candidate)) ?? inspectStart(queue, candidate)
  const { beganMs } = job
  if (isTooNew(candidate, beganMs, job.givenMs) || !hasTags(job.tags, tags)) return null
  if (id.startsWith(JOB_RELAY_PREFIX)) return { ...LEAF, beganMs }
  if (relay !== undefined) {
    const waiter =
      job.message?.options.headers?.[JOB_WAITER_HEADER] ??
      (await jobs.parts(id, JOB_PARTS.announcedHold, ''))[0]?.value
    if (relayIn(waiter) !== relay) return null
  }
  const history = await readSteps(queue, job)
  if (!isMeantFork(candidate, history.original)) return null
  const listed = [...history.children, ...(await listedDescendants(queue, id))]
  // If the run has been replaced meanwhile, these may be the children of the new one.
  if (listed.length > 0 && ((await queue.erasure.current(id))?.beganMs ?? 0) > beganMs)
    return inspectHolder(queue, candidate)
  const isEvent = queue.name === EVENTS_QUEUE
  const relays = listed.flatMap(({ relay: one }) =>
    one ? { queue_name: queue.name, job_id: one, relay: one } : [],
  )
  return {
    beganMs,
    stage: stageOf(queue, job),
    isUntaken: job.state === 'waiting' || job.failure?.isLeased === false,
    descendants: distinct([...listed, ...relays, ...collectorOf(candidate)]),
    tickets: history.tickets,
    errors: messagesOf([job.error, ...job.attemptLog.map(({ error }) => error), ...history.errors]),
    expected: isEvent ? expectedBy(job) : collectorOf(candidate),
  }
}

/** A fork names its original by the id that this had at the time. */
function isMeantFork({ original }: Candidate, named: string | undefined): boolean {
  if (original === undefined || original === named) return true
  return named !== undefined && wasKeptFrom(original, named)
}

/** The collector of a debounce or a batch keeps a copy of its run's input. */
export function collectorOf({ job_id, queue_name }: JobReference): Candidate[] {
  const workflow = COLLECTOR_ID.test(job_id) ? workflowOfQueue(queue_name) : undefined
  return workflow === undefined ? [] : [{ queue_name: EVENTS_QUEUE, job_id, workflow }]
}

/**
 * The lane of a collector begins with its workflow, unless it is a digest. The payload then names
 * the workflow. If that is gone or its key is missing, the id must suffice.
 */
async function isOtherCollector(queue: Queue, { job_id, workflow }: Candidate): Promise<boolean> {
  const lane = (await queue.erasure.current(job_id))?.tags?.[EVENT_KEY_TAG]
  if (typeof lane !== 'string') return false
  const end = lane.indexOf(':')
  if (end >= 0) return decodeURIComponent(lane.slice(0, end)) !== workflow
  const job = await queue.encryption.storedInTime(job_id)
  const own: unknown = JSON.parse(job?.message?.payload ?? 'null')?.delivery?.workflow
  return own !== undefined && own !== workflow
}

function expectedBy({ message }: StoredJob): JobReference[] {
  const text = message?.options.headers?.[EVENT_RUN_HEADER]
  const run = text === undefined ? undefined : (JSON.parse(text) as JobReference)
  return run === undefined ? [] : [run, ...collectorOf(run)]
}

/** A dead letter can outlive the record of its job. */
async function inspectLetter(queue: Queue, candidate: Candidate): Promise<InspectedJob | null> {
  const { job_id: id, original, relay, tags = {} } = candidate
  const [letter] = id === relay ? [] : await queue.erasure.operations.lettersOf([id])
  if (letter === undefined) return null
  const { headers } = letter.message.options
  const beganMs = letter.message.created_at * 1000
  const givenMs = givenMsOf(beganMs, scheduledMsOf({ headers }))
  if (isTooNew(candidate, beganMs, givenMs) || !hasTags(tagsIn(headers), tags)) return null
  const { [FORK_HEADER]: fork, [JOB_WAITER_HEADER]: waiter } = headers
  if ((relay && relayIn(waiter) !== relay) || (original && fork !== id)) return null
  return { ...LEAF, beganMs, errors: messagesOf([letter.detail]) }
}

/** A run that a transaction has started may still be in the outbox. */
async function inspectStart(
  { erasure }: Queue,
  candidate: Candidate,
): Promise<InspectedJob | null> {
  const { job_id: id, original, relay, tags, untilMs = Number.POSITIVE_INFINITY } = candidate
  const start = original || relay || tags ? undefined : await erasure.jobs.signals.outbox?.first(id)
  return start && start.sentMs <= untilMs ? { ...LEAF, beganMs: start.sentMs } : null
}

/** Only an erasure by tags removes schedules, and with them their later ticks. */
function isTooNew({ tags, untilMs }: Candidate, beganMs: number, givenMs: number): boolean {
  return untilMs !== undefined && (tags === undefined ? beganMs : givenMs) > untilMs
}

export function distinct(candidates: readonly Candidate[]): Candidate[] {
  return [...new Map(candidates.map((one) => [keyOfCandidate(one), one])).values()]
}

export function keyOfCandidate({ job_id, original, queue_name, relay }: Candidate): string {
  return JSON.stringify([queue_name, job_id, relay, original])
}

function stageOf({ config }: Queue, { failure, state }: StoredJob): InspectedJob['stage'] {
  if (isOpenJob(state as JobState)) return 'open'
  // The queue knows whether there is an `onCancelled`. An `onFailed` shows only by its lease.
  const isExpected = state === 'cancelled' && config.report_cancelled_jobs === true
  return failure !== undefined && (failure.isLeased || isExpected) ? 'hook' : 'ended'
}

/** The steps also name the children that have been planned, and that have no relay yet. */
async function readSteps({ erasure }: Queue, { id, submittedMs }: StoredJob) {
  const children: Candidate[] = []
  const limits = new Map<string, StepRecord['limit']>()
  const errors: StepRecord['error'][] = []
  let original: string | undefined
  let place = 0
  for await (const list of numberedParts(erasure.jobs, id, JOB_PARTS.step)) {
    if (place++ === 0) original = originalIn(list)
    for (const record of JSON.parse(list) as StepRecord[]) {
      const { at, is_submitted, limit, name, origin, relay } = record
      const job = jobOfStep(record)
      if (record.error) errors.push(record.error)
      const planned = origin?.replacement?.abandoned.filter((one) => one.relay) ?? []
      children.push(...planned.flatMap((one) => withPossibleIds(id, one)))
      // The copied steps of a fork name the children of its original.
      if (original !== undefined && at * 1000 <= submittedMs + 1) continue
      limits.set(name, limit)
      if (job === undefined || relay === undefined) continue
      const child = { ...job, relay }
      children.push(...(is_submitted ? [child] : withPossibleIds(id, child)))
    }
  }
  return {
    children,
    errors,
    original,
    tickets: [...limits.values()].flatMap((limit) => limit ?? []),
  }
}

async function listedDescendants({ erasure, name }: Queue, id: string): Promise<Candidate[]> {
  const all: Candidate[] = []
  for await (const parts of pagesOfParts(erasure.jobs, id, JOB_PARTS.descendant)) {
    for (const part of parts) {
      const found = descendantIn(name, part)
      all.push(found.relay === undefined ? { ...found, original: id } : found)
    }
  }
  return all
}
