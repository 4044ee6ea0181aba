/** Stores the requests to runs, and finds their outcomes. See jobs/wire/run-answers.ts. */

import { encodeJson, parseJson } from '../../../core/wire/index.ts'
import { INTERRUPTED_NOTE, JOB_PARTS, type JobPart, numberedPart } from '../../storage/index.ts'
import {
  GENERATED_SIGNAL_ID,
  isOpenJob,
  JOB_STEPS_MAX,
  type JobReport,
  REQUEST_SIGNAL_PREFIX,
  type RequestReport,
  readablePart,
  type StepRecord,
} from '../../wire/index.ts'
import { unreadIn } from '../front/encryption/encrypted-parts.ts'
import { JobArgumentError } from '../front/jobs/job-errors.ts'
import { numberedParts } from '../front/jobs/job-parts.ts'
import type { JobStore, StoredJob } from '../front/jobs/job-store.ts'
import type { Queue } from '../front/queue.ts'

export interface RunRequest {
  readonly run: string
  readonly name: string
  readonly id: string
  /** JSON text. */
  readonly input: string
}

/** Keys with this prefix survive `continueAsNew`. No id of a signal has a space. */
const SIGNAL_KEY_PREFIX = `${GENERATED_SIGNAL_ID}request `
/** Refused requests must leave room for the signals with which a run can be told to go on. */
const SIGNALS_MAX = JOB_STEPS_MAX / 2

/** Even a refused request stays in the history, and a run fails at twice this size. */
const CHARACTERS_MAX = 16_000_000
/** The limit on their number bounds requests of this size. */
const SMALL_CHARACTERS = 1_000
/** A run keeps this many outcomes of requests from before its latest generation. */
const ANSWERS_KEPT = 1_000
const TIME_DIGITS = 15

/** Sends a request unless the run has had it. Rejects with `JobArgumentError` or `StorageError`. */
export async function sendRequest(queue: Queue, request: RunRequest): Promise<RequestReport> {
  const { jobs } = queue
  const { input, name, run } = request
  const key = keyOf(request)
  const [hasContinued, exceeded] = await Promise.all([
    hasStartedOver(jobs, run),
    exceededLimit(jobs, request),
  ])
  // A run that starts over may forget the key of a request that is still waiting.
  const isWaiting = (hasContinued || exceeded !== undefined) && (await isKept(jobs, request))
  if (isWaiting) return outcomeOf(jobs, request)
  const known = await storedOutcome(jobs, request)
  if (known !== undefined) return known
  if (exceeded !== undefined) {
    const wanted = `${exceeded}; let it continue as a new run`
    throw new JobArgumentError(queue.name, 'the requests and signals of one run', wanted)
  }
  const value = `{"key":${JSON.stringify(key)},"input":${input}}`
  const signal = { key: SIGNAL_KEY_PREFIX + key, name: REQUEST_SIGNAL_PREFIX + name, value }
  const { outcome } = await jobs.signals.add(run, signal, 'sender')
  if (outcome === 'stored') return { outcome: 'pending' }
  if (outcome === 'repeated') return outcomeOrLoss(jobs, request)
  const report = await outcomeOf(jobs, request)
  return report.outcome === 'pending' ? { outcome: 'unsent' } : report
}

/** Unlike {@link outcomeOf}, it reads all signals, to find out whether the request is lost. */
export async function outcomeOrLoss(jobs: JobStore, request: RunRequest): Promise<RequestReport> {
  // One search can miss a signal that a restart of the run moves between two pages.
  const isWaiting = (await isKept(jobs, request)) || (await isKept(jobs, request))
  const report = await outcomeOf(jobs, request)
  if (report.outcome !== 'pending' || isWaiting) return report
  const reason = 'the run that had it has been replaced, or no longer keeps its outcome'
  return { outcome: 'unanswered', reason }
}

export async function outcomeOf(jobs: JobStore, request: RunRequest): Promise<RequestReport> {
  // The state is read first, so an ended run has stored all of its answers by the second read.
  const [{ error, state }] = (await jobs.reports([request.run])) as [JobReport]
  const known = await storedOutcome(jobs, request)
  if (known !== undefined) return known
  if (isOpenJob(state)) return { outcome: 'pending' }
  if (state === 'unknown') return { outcome: state, reason: error ?? state }
  // The run's error is left out, because the right to send requests does not include it.
  return { outcome: 'unanswered', reason: `the run has ended as ${state}` }
}

/** Returns the parts that are stored together with a list of records. */
export function answersIn(list: string): JobPart[] {
  return (parseJson(list) as StepRecord[]).flatMap(({ answer, at, result }) => {
    if (typeof answer?.key !== 'string') return []
    const { key, outcome } = answer
    const report = outcome === 'answered' ? { outcome, result } : { outcome, reason: result }
    const time = String(Math.round(at * 1000)).padStart(TIME_DIGITS, '0')
    return { name: partPrefixOf(key) + time, value: encodeJson(report) }
  })
}

/**
 * Deletes the oldest outcomes. Call it when a run starts over, or is replaced.
 * @param latest How many outcomes its latest generation has. Their callers may still be polling.
 */
export async function pruneAnswers(jobs: JobStore, id: string, latest = 0): Promise<void> {
  const answers = await jobs.partSizes(id, JOB_PARTS.answer)
  const timeOf = ({ name }: { readonly name: string }) => Number(name.slice(-TIME_DIGITS))
  const oldest = answers.toSorted((a, b) => timeOf(b) - timeOf(a)).slice(ANSWERS_KEPT + latest)
  if (oldest.length > 0) await jobs.removeParts(oldest.map(({ name }) => ({ id, name })))
}

/** Deletes all outcomes of an ended run, unless another sender has replaced it meanwhile. */
export async function dropAnswers(
  jobs: JobStore,
  { id, sinceMs, state }: StoredJob,
): Promise<void> {
  const answers = await jobs.partSizes(id, JOB_PARTS.answer)
  const now = answers.length === 0 ? undefined : await jobs.stored(id)
  if (now?.state === state && now.sinceMs === sinceMs)
    await jobs.removeParts(answers.map(({ name }) => ({ id, name })))
}

async function storedOutcome(
  jobs: JobStore,
  request: RunRequest,
): Promise<RequestReport | undefined> {
  const [part] = await jobs.parts(request.run, partPrefixOf(keyOf(request)), '')
  return part && (parseJson(readablePart(part.value)) as RequestReport)
}

/** Returns the limit that leaves no room for the request, if there is one. */
async function exceededLimit(
  jobs: JobStore,
  { input, run }: RunRequest,
): Promise<string | undefined> {
  const beyond = await jobs.partSizes(run, numberedPart(JOB_PARTS.signal, SIGNALS_MAX - 1))
  if (beyond.length > 0) return `at most ${SIGNALS_MAX}`
  if (input.length <= SMALL_CHARACTERS) return undefined
  const signals = await jobs.partSizes(run, JOB_PARTS.signal)
  const characters = signals.reduce((sum, { size }) => sum + size, input.length)
  return characters > CHARACTERS_MAX ? `at most ${CHARACTERS_MAX} characters` : undefined
}

async function hasStartedOver(jobs: JobStore, id: string): Promise<boolean> {
  const [first] = await jobs.parts(id, numberedPart(JOB_PARTS.step, 0), '')
  return INTERRUPTED_NOTE.generation.test(first?.value ?? '')
}

/** Returns whether the run has the signal of a request, whichever keys it remembers. */
async function isKept(jobs: JobStore, request: RunRequest): Promise<boolean> {
  const start = `"value":{"key":${JSON.stringify(keyOf(request))},`
  // A signal that this node cannot decrypt may be the one.
  for await (const text of numberedParts(jobs, request.run, JOB_PARTS.signal))
    if (text.includes(start) || unreadIn({ signals: [text], steps: [] })) return true
  return false
}

function keyOf({ id, name }: RunRequest): string {
  return `${encodeURIComponent(name)}/${id}`
}

/** The time of the outcome follows. The space keeps one key from being the prefix of another. */
function partPrefixOf(key: string): string {
  return `${JOB_PARTS.answer}${key} `
}
