/** Reads the steps and signals of a job, which are numbered parts of it. */

import { checkedStoredError, parseJson, type StoredError } from '../../../core/wire/index.ts'
import { JOB_PARTS } from '../../storage/index.ts'
import {
  CANCEL_SIGNAL,
  JOB_ATTEMPTS_KEPT,
  JOB_RELAY_PREFIX,
  type JobDetails,
  type JobStep,
  noteUsedSignal,
  RUN_WAIT_NAMES_MAX,
  type SignalRecord,
  type StepRecord,
} from '../../wire/index.ts'
import { numberedParts } from '../front/jobs/job-parts.ts'
import type { JobStore } from '../front/jobs/job-store.ts'
import type { RunOrigin } from './run-origin.ts'

/** The details of a job must fit in one reply, so these limits cap what they include. */
const LISTED_MAX = 1_000
const RESULT_CHARACTERS_MAX = 2_000
const RESULTS_CHARACTERS_MAX = 200_000
const ERRORS_BYTES_MAX = 100_000

const UNUSED = { is_unused: true } as const

export interface DescribeOptions {
  /** Whether to include the payload, results and stack traces. */
  readonly withData: boolean
  /** Whether to include stack traces and causes even without the other data. */
  readonly withErrors?: boolean
}

export async function describeSteps(
  store: JobStore,
  id: string,
  { withData, withErrors = withData }: DescribeOptions,
  origin: RunOrigin,
): Promise<Pick<JobDetails, 'cancel_asked_at' | 'signals' | 'step_count' | 'steps'>> {
  const signals = await signalsOf(store, id)
  const cancel = signals.findLast(({ name }) => name === CANCEL_SIGNAL)
  const pauses = new RetryAfterWaits()
  const steps = new Map<string, JobStep>()
  const errors = new LatestErrors()
  const used = new Set<number>()
  let characters = 0
  for await (const text of numberedParts(store, id, JOB_PARTS.step))
    for (const record of parseJson(text) as StepRecord[]) {
      origin.add(record)
      noteUsedSignal(used, record)
      if (record.followed_by !== undefined || record.note !== undefined) continue
      errors.add(record)
      const size = lengthWithoutInput(text, record)
      const isSmall = size <= RESULT_CHARACTERS_MAX
      characters += isSmall ? size : 0
      const isShown = withData && isSmall && characters <= RESULTS_CHARACTERS_MAX
      const result = record.kind === 'wait' ? signals[record.signal ?? -1]?.value : record.result
      const step = stepOf(record, steps.get(record.name), isShown ? result : null)
      steps.set(record.name, pauses.marked(step, record))
    }
  return {
    steps: [...steps.values()]
      .sort((a, b) => a.started_at - b.started_at)
      .slice(-LISTED_MAX)
      .map((step) => ({ ...step, ...(withErrors && errors.of(step.name)) })),
    step_count: steps.size,
    ...(cancel && { cancel_asked_at: cancel.at }),
    signals: signals
      .map(({ at, name }, place) => ({ name, at, ...(!used.has(place) && UNUSED) }))
      .filter(({ name }) => !name.startsWith(JOB_RELAY_PREFIX))
      .slice(-LISTED_MAX),
  }
}

function lengthWithoutInput(list: string, { input = '', origin }: StepRecord): number {
  return list.length - input.length - (JSON.stringify(origin)?.length ?? 0)
}

/** A record counts all attempts that were told to wait, so a higher count marks such a wait. */
class RetryAfterWaits {
  readonly #counts = new Map<string, number>()

  marked(step: JobStep, { postponed }: StepRecord): JobStep {
    if (postponed === undefined || postponed.count <= (this.#counts.get(step.name) ?? 0))
      return step
    this.#counts.set(step.name, postponed.count)
    return step.wake_at === null ? step : { ...step, is_retry_after: true }
  }
}

/** Keeps the latest stack trace of each step, and drops the oldest ones beyond a total size. */
class LatestErrors {
  readonly #byStep = new Map<string, { readonly error: StoredError; readonly bytes: number }>()
  #bytes = 0

  add({ error: given, name }: StepRecord): void {
    const error = checkedStoredError(given)
    if (error?.stack === undefined) return
    const bytes = Buffer.byteLength(JSON.stringify(error))
    this.#drop(name)
    this.#byStep.set(name, { error, bytes })
    this.#bytes += bytes
    for (const oldest of this.#byStep.keys()) {
      if (this.#bytes <= ERRORS_BYTES_MAX) break
      this.#drop(oldest)
    }
  }

  of(name: string): Pick<JobStep, 'error_details'> {
    const error = this.#byStep.get(name)?.error
    return error === undefined ? {} : { error_details: error }
  }

  #drop(name: string): void {
    this.#bytes -= this.#byStep.get(name)?.bytes ?? 0
    this.#byStep.delete(name)
  }
}

/** Returns the latest record of each step that has not ended. */
export async function openSteps(store: JobStore, id: string): Promise<StepRecord[]> {
  const open = new Map<string, StepRecord>()
  for await (const text of numberedParts(store, id, JOB_PARTS.step))
    for (const record of JSON.parse(text) as StepRecord[]) {
      if (record.followed_by !== undefined || record.note !== undefined) continue
      if (record.state === 'waiting') open.set(record.name, record)
      else open.delete(record.name)
    }
  return [...open.values()]
}

/** Returns why a run must not be retried. Its worker has said so in the last record. */
export async function retryRefusalOf(store: JobStore, id: string): Promise<string | undefined> {
  const last = (await store.partSizes(id, JOB_PARTS.step)).at(-1)
  const [part] = last === undefined ? [] : await store.parts(id, last.name, '')
  const record = part && (JSON.parse(part.value) as StepRecord[]).at(-1)
  if (record?.followed_by === undefined) return undefined
  return record.note === 'unwound'
    ? 'it has cleaned up after its cancellation, which may have undone earlier steps; start a new run'
    : `step '${record.followed_by}' has run since step '${record.name}' failed, and may have undone earlier steps; start a new run`
}

async function signalsOf(store: JobStore, id: string): Promise<SignalRecord[]> {
  const signals: SignalRecord[] = []
  for await (const text of numberedParts(store, id, JOB_PARTS.signal)) {
    const signal = parseJson(text) as SignalRecord
    signals.push(text.length <= RESULT_CHARACTERS_MAX ? signal : { ...signal, value: null })
  }
  return signals
}

/** A worker has written the list, and the node has stored it without reading it. */
function namesIn(list: unknown): string[] | undefined {
  if (!Array.isArray(list)) return undefined
  return list.slice(0, RUN_WAIT_NAMES_MAX).filter((name) => typeof name === 'string')
}

function stepOf(record: StepRecord, before: JobStep | undefined, result: unknown): JobStep {
  const { at, attempt, job = null, kind, name, started_at, state, wake_at = null } = record
  const error = record.error?.message ?? null
  const ended = attempt === undefined ? [] : [{ started_at, ended_at: at, error }]
  const signal_names = namesIn(record.signal_names) ?? before?.signal_names
  const branches = namesIn(record.branches) ?? before?.branches
  return {
    ...{ name, kind, state, started_at: before?.started_at ?? started_at, error, job },
    ended_at: state === 'waiting' ? null : at,
    wake_at: state === 'waiting' ? wake_at : null,
    ...(typeof record.request === 'string' && { request: record.request }),
    ...(signal_names && { signal_names }),
    ...(branches && { branches }),
    ...(typeof record.inside === 'string' && { inside: record.inside }),
    ...(record.limit && { limit: record.limit.name }),
    attempts: [...(before?.attempts ?? []), ...ended].slice(-JOB_ATTEMPTS_KEPT),
    result: result ?? null,
  }
}
