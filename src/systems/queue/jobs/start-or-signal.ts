/** Signals the open run of an id, or begins a new run under that id with the signal. */
import type { Env } from '../../../base/index.ts'
import type { NewJobSignal } from '../../../storage/index.ts'
import {
  isOpenJob,
  JOB_FAILURE_LEASE_SECONDS,
  JOB_STEPS_MAX,
  type JobState,
  type QueueRefusalCode,
  type QueueSendOptions,
  type RawJson,
  RUN_INSTANCE_HEADER,
} from '../../../wire/index.ts'
import { JobArgumentError } from '../front/jobs/job-errors.ts'
import { jobOptions, type StoredJob } from '../front/jobs/job-store.ts'
import { isAccepted } from '../front/jobs/signal-store.ts'
import type { Queue } from '../front/queue.ts'
import { unusedSignalsOf, withoutUsing } from './unused-signals.ts'

export interface StartingSignal {
  readonly signal: NewJobSignal
  /** The input and the options of a new run. */
  readonly payload: RawJson
  readonly options: QueueSendOptions
}

export interface StartOrSignalAnswer {
  readonly job_id: string
  readonly error_message: string | null
  readonly error_code?: QueueRefusalCode
  readonly is_new: boolean
  /** Set if nothing was stored because the earlier run is still ending. The caller asks again. */
  readonly is_ending?: true
}

/** A hook that is going to take a failure does so within this time, if a worker is running. */
const HOOK_POLL_MS = 3_000

/** Rejects with `JobArgumentError`, `QueueOptionError` or `StorageError`. */
export async function startOrSignal(
  env: Pick<Env, 'clock' | 'log' | 'random'>,
  queue: Queue,
  id: string,
  { options, payload, signal: given }: StartingSignal,
): Promise<StartOrSignalAnswer> {
  const { jobs, name } = queue
  const signal = { ...given, start: `{"input":${payload.text}}` }
  const answer = { job_id: id, error_message: null, is_new: false }
  const signalled = await jobs.signals.add(id, signal, 'sender')
  if (isAccepted(signalled)) return answer
  if (signalled.outcome === 'full')
    throw new JobArgumentError(name, 'the signals of one job', `at most ${JOB_STEPS_MAX}`)
  if (signalled.outcome === 'ending') return { ...answer, is_ending: true }

  const ended = signalled.state === 'unknown' ? undefined : await jobs.stored(id)
  if (ended && (isOpenJob(ended.state as JobState) || awaitsHook(env, queue, ended)))
    return { ...answer, is_ending: true }
  const repeatKey = env.random.ulid()
  const headers = { ...options.headers, [RUN_INSTANCE_HEADER]: repeatKey }
  const all = jobOptions({ ...options, headers })
  const refusal = await queue.refusalOf({ topic: name, payload, options: all, id, repeatKey })
  if (refusal !== undefined)
    return { ...answer, error_message: refusal.text, error_code: refusal.code }
  const unused = ended && ended.state !== 'completed' ? await unusedSignalsOf(jobs, id) : []
  const job = { topic: name, payload: payload.text, options: all, repeatKey, after: [] }
  const { isNew, problem } = await jobs.signals.start(id, job, signal, ended)
  if (problem !== undefined) return { ...answer, error_message: problem }
  if (isNew && unused.length > 0)
    env.log
      .scope('queue')
      .warn(
        `run ${id} of queue ${name} had ended as ${ended?.state} ${withoutUsing(unused)}. startOrSignal has replaced it, so these signals are dropped`,
      )
  if (isNew) return { ...answer, is_new: true }
  // Most often, another sender has just begun the run.
  return isAccepted(await jobs.signals.add(id, signal, 'sender'))
    ? answer
    : { ...answer, is_ending: true }
}

/**
 * The new run replaces the ended one, whose `onFailed` or `onCancelled` must come first. The queue
 * cannot tell whether there is such a hook, so the wait for one is bounded.
 */
function awaitsHook({ clock }: Pick<Env, 'clock'>, { config }: Queue, job: StoredJob): boolean {
  if (job.failure === undefined) return false
  if (job.failure.isLeased) return true
  const waitMs = config.report_cancelled_jobs ? 1000 * JOB_FAILURE_LEASE_SECONDS : HOOK_POLL_MS
  return clock.wall() * 1000 < job.sinceMs + waitMs
}
