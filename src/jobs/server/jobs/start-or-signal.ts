/** Signals the open run of an id, or begins a new run under that id with the signal. */

import type { Env } from '../../../core/base/index.ts'
import {
  ownerOfJob,
  type QueueRefusalCode,
  type RawJson,
  withoutMatchTags,
} from '../../../core/wire/index.ts'
import { isFailure, JOB_PARTS, type NewJobSignal } from '../../storage/index.ts'
import {
  ERASED_REFUSAL,
  hasTags,
  isOpenJob,
  JOB_FAILURE_LEASE_SECONDS,
  JOB_STEPS_MAX,
  type JobState,
  type QueueSendOptions,
  RUN_INSTANCE_HEADER,
  type StepRecord,
  type Tags,
  tagsIn,
  tagsProblem,
} from '../../wire/index.ts'
import { refuseEncryptedHeader } from '../front/encryption/encrypted-content.ts'
import { JobArgumentError } from '../front/jobs/job-errors.ts'
import { numberedParts } from '../front/jobs/job-parts.ts'
import { type JobStore, jobOptions, type StoredJob } from '../front/jobs/job-store.ts'
import { keptIdOf } from '../front/jobs/kept-ids.ts'
import { isAccepted, type Predecessor } from '../front/jobs/signal-store.ts'
import type { Queue } from '../front/queue.ts'
import { withTagsHeader } from '../front/tag-options.ts'
import { scheduledMsOf } from '../front/ticks.ts'
import { lastingCancellationOf } from './lasting-cancellations.ts'
import { dropAnswers, pruneAnswers } from './run-answers.ts'
import { type UnusedSignal, unusedSignalsOf, withoutUsing } from './unused-signals.ts'

export interface StartingSignal {
  readonly signal: NewJobSignal
  /** The input and the options of a new run. */
  readonly payload: RawJson
  readonly options: QueueSendOptions
  /** Whether the caller is the hook of the ended run, which must not wait for itself. */
  readonly isFromHook: boolean
  /** A committed call was checked when it was prepared, and can no longer be refused. */
  readonly isCommitted?: boolean | undefined
  /** The work that sends the signal, for the measurements. */
  readonly caller?: string | undefined
}

export interface StartOrSignalAnswer {
  readonly job_id: string
  readonly error_message: string | null
  readonly error_code?: QueueRefusalCode
  readonly is_new: boolean
  /** Set if nothing was stored because the earlier run is still ending. The caller asks again. */
  readonly is_ending?: true
}

interface Inheritance {
  readonly signals: string[]
  /** The places of those signals in the ended run. */
  readonly places: readonly number[]
  readonly dropped: readonly UnusedSignal[]
  /** Whether the run has failed or expired without having been cancelled. */
  readonly hasFailed: boolean
}

/** A hook that is going to take a failure does so within this time, if a worker is running. */
const HOOK_POLL_MS = 3_000
/**
 * These are half of the limits of a run. A new run that reached those limits with its inheritance
 * alone would fail, and so would each run after it.
 */
const INHERITED_MAX = { count: JOB_STEPS_MAX / 2, characters: 16_000_000 }

/** A run that is about to complete without having used this signal begins again with `input`. */
export function startingSignal(signal: NewJobSignal, input: string): NewJobSignal {
  return { ...signal, start: `{"input":${input}}` }
}

/** Rejects with `JobArgumentError`, `QueueOptionError` or `StorageError`. */
export async function startOrSignal(
  env: Pick<Env, 'clock' | 'log' | 'random'>,
  queue: Queue,
  id: string,
  call: StartingSignal,
): Promise<StartOrSignalAnswer> {
  const answer = await signalOrBegin(env, queue, id, call)
  const { asOfMs } = call.signal
  const sentMs = scheduledMsOf(call.options)
  if (answer.error_code !== 'id_taken' || asOfMs === undefined || sentMs === undefined)
    return answer
  // An event that was sent and fetched after the erasure is no repetition of erased work. Both
  // times are rounded down. A send in the erasure's millisecond counts, and a fetch does not.
  const isFreed = await queue.erasure.freeId(id, Math.min(sentMs + 1, asOfMs - 1))
  return isFreed ? signalOrBegin(env, queue, id, call) : answer
}

async function signalOrBegin(
  env: Pick<Env, 'clock' | 'log' | 'random'>,
  queue: Queue,
  id: string,
  { caller, isCommitted, isFromHook, options: asked, payload, signal: given }: StartingSignal,
): Promise<StartOrSignalAnswer> {
  const { jobs, name } = queue
  const options = withTagsHeader(name, asked)
  refuseEncryptedHeader(name, { options })
  const signal = startingSignal(given, payload.text)
  const answer = { job_id: id, error_message: null, is_new: false }
  const signalled = await jobs.signals.add(id, signal, 'sender', caller)
  if (isAccepted(signalled)) return answer
  if (signalled.outcome === 'full')
    throw new JobArgumentError(name, 'the signals of one job', `at most ${JOB_STEPS_MAX}`)
  if (signalled.outcome === 'ending') return { ...answer, is_ending: true }

  const ended = signalled.state === 'unknown' ? undefined : await jobs.stored(id)
  if (
    ended &&
    (isOpenJob(ended.state as JobState) || awaitsHook(env, queue, ended, { isFromHook }))
  )
    return { ...answer, is_ending: true }
  const repeatKey = env.random.ulid()
  const tags = tagsOfHeir(ended, options)
  const headers = {
    ...withTagsHeader(name, { ...options, tags }).headers,
    [RUN_INSTANCE_HEADER]: repeatKey,
  }
  const all = jobOptions({ ...options, headers })
  const refusal = isCommitted
    ? undefined
    : await queue.refusalOf({ topic: name, payload, options: all, id, repeatKey })
  if (refusal !== undefined) {
    // The key may be full because another sender has just begun this very run.
    const again = await jobs.signals.add(id, signal, 'sender', caller)
    if (isAccepted(again)) return answer
    if (again.outcome === 'ending') return { ...answer, is_ending: true }
    return { ...answer, error_message: refusal.text, error_code: refusal.code }
  }
  const isHeir = tags !== undefined
  const inheritance = await inheritanceFrom(jobs, ended, { isHeir })
  const predecessor = predecessorOf(queue, ended, inheritance, repeatKey)
  if (ended !== undefined) await passOnAnswers(jobs, ended, { isHeir })
  const job = { topic: name, payload: payload.text, options: all, repeatKey, after: [] }
  const { isNew, problem } = await jobs.signals.start(id, job, signal, predecessor)
  if (problem !== undefined) return { ...answer, ...errorOf(problem) }
  if (isNew && predecessor) logReplaced(env, name, predecessor, inheritance)
  if (isNew) return { ...answer, is_new: true }
  // Most often, another sender has just begun the run.
  return isAccepted(await jobs.signals.add(id, signal, 'sender', caller))
    ? answer
    : { ...answer, is_ending: true }
}

/** @throws {EncryptionError} If the ended run must be kept, and this process lacks its key. */
function predecessorOf(
  { config, encryption }: Queue,
  job: StoredJob | undefined,
  { places, signals }: Inheritance,
  repeatKey: string,
): Predecessor | undefined {
  if (job === undefined) return undefined
  if (!config.keep_failed_runs || !isFailure(job.state)) return { job, signals }
  encryption.checkReadable(job.id, { message: job.message })
  return { job, signals, keeping: { id: keptIdOf(job.id, repeatKey), passedOn: places } }
}

function errorOf(problem: string): Pick<StartOrSignalAnswer, 'error_code' | 'error_message'> {
  return { error_message: problem, ...(problem === ERASED_REFUSAL && { error_code: 'id_taken' }) }
}

/**
 * A run that inherits signals and answers needs the tags by which they are found. This returns
 * undefined if the new run's own tags contradict those, or leave no room. It then inherits nothing.
 */
function tagsOfHeir(ended: StoredJob | undefined, { headers }: QueueSendOptions): Tags | undefined {
  const inherited = withoutMatchTags(ended?.tags)
  const all = { ...inherited, ...tagsIn(headers ?? undefined) }
  return hasTags(all, inherited) && tagsProblem(all) === undefined ? all : undefined
}

function passOnAnswers(jobs: JobStore, ended: StoredJob, { isHeir }: { readonly isHeir: boolean }) {
  return isHeir ? pruneAnswers(jobs, ended.id) : dropAnswers(jobs, ended)
}

function logReplaced(
  env: Pick<Env, 'log'>,
  queue: string,
  { job: { id, state }, keeping }: Predecessor,
  { dropped, hasFailed }: Inheritance,
): void {
  const log = env.log.scope('queue')
  if (keeping !== undefined) {
    const isOwnerLost = ownerOfJob(id)?.id !== ownerOfJob(keeping.id)?.id
    const note = isOwnerLost
      ? ". Its user's id is too long for the new id, so that user cannot see it; use ids of up to 98 characters"
      : ''
    log.warn(
      `a new run has taken the id of the ${state} run ${id} of queue ${queue}, which is kept as ${keeping.id}. Retry that run to finish its work${note}`,
    )
    return
  }
  if (dropped.length > 0)
    log.warn(
      `run ${id} of queue ${queue} had ended as ${state} ${withoutUsing(dropped)}. startOrSignal has replaced it, so these signals are dropped`,
    )
  if (state !== 'failed') return
  log.warn(
    hasFailed
      ? `startOrSignal has replaced the failed run ${id} of queue ${queue}, which can no longer be retried. The signals that its waits had received are not sent again, so give its steps more retries if their work must not be lost. With queue: { keepFailedRuns: true }, such a run is kept`
      : `startOrSignal has replaced the cancelled run ${id} of queue ${queue}, whose cleanup had failed and can no longer be retried`,
  )
}

/**
 * Divides the unused signals of an ended run. Those of `startOrSignal` go to the next run, unless
 * the run was cancelled or removed, which discards its work on purpose. A signal that has made the
 * run fail was taken by a step, so it does not come back.
 */
async function inheritanceFrom(
  jobs: JobStore,
  ended: StoredJob | undefined,
  { isHeir }: { readonly isHeir: boolean },
): Promise<Inheritance> {
  if (ended === undefined || ended.state === 'completed')
    return { signals: [], places: [], dropped: [], hasFailed: false }
  const unused = await unusedSignalsOf(jobs, ended.id)
  const hasFailed = isFailure(ended.state) && !(await wasCancelled(jobs, ended.id))
  const kept = new Set<number>()
  let characters = 0
  for (const one of unused
    .filter(({ isStarting }) => isHeir && hasFailed && isStarting)
    .reverse()) {
    characters += one.characters
    if (kept.size === INHERITED_MAX.count || characters > INHERITED_MAX.characters) break
    kept.add(one.place)
  }
  const signals: string[] = []
  let place = 0
  if (kept.size > 0)
    for await (const text of numberedParts(jobs, ended.id, JOB_PARTS.signal, 0))
      if (kept.has(place++)) signals.push(text)
  return {
    signals,
    places: [...kept],
    hasFailed,
    dropped: unused.filter((one) => !kept.has(one.place)),
  }
}

/** A cancelled run ends as failed if its cleanup throws, and an event can cancel a failed run. */
async function wasCancelled(jobs: JobStore, id: string): Promise<boolean> {
  for await (const list of numberedParts(jobs, id, JOB_PARTS.step, 0))
    if ((JSON.parse(list) as StepRecord[]).some(({ note }) => note === 'cancellation')) return true
  return (await lastingCancellationOf(jobs, id)) !== undefined
}

/**
 * The new run replaces the ended one, whose `onFailed` or `onCancelled` must come first. The queue
 * cannot tell whether there is such a hook, so the wait for one is bounded.
 */
function awaitsHook(
  { clock }: Pick<Env, 'clock'>,
  { config }: Queue,
  job: StoredJob,
  { isFromHook }: Pick<StartingSignal, 'isFromHook'>,
): boolean {
  if (job.failure === undefined) return false
  if (job.failure.isLeased) return !isFromHook
  const waitMs = config.report_cancelled_jobs ? 1000 * JOB_FAILURE_LEASE_SECONDS : HOOK_POLL_MS
  return clock.wall() * 1000 < job.sinceMs + waitMs
}
