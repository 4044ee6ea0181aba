/** Stores the requests to runs, and finds their outcomes. See wire/systems/run-answers.ts. */
import { JOB_PARTS, type JobPart, numberedPart } from '../../../storage/index.ts'
import {
  encodeJson,
  GENERATED_SIGNAL_ID,
  isOpenJob,
  JOB_STEPS_MAX,
  type JobReport,
  parseJson,
  REQUEST_SIGNAL_PREFIX,
  type RequestReport,
  type StepRecord,
} from '../../../wire/index.ts'
import { JobArgumentError } from '../front/jobs/job-errors.ts'
import type { JobStore } from '../front/jobs/job-store.ts'
import { numberedParts } from '../front/jobs/numbered-parts.ts'
import type { Queue } from '../front/queue.ts'

export interface RunRequest {
  readonly run: string
  readonly name: string
  readonly id: string
  /** JSON text. */
  readonly input: string
}

/** With this start, a key is remembered through many generations. No id of a signal has a space. */
const SIGNAL_KEY_PREFIX = `${GENERATED_SIGNAL_ID}request `
/** Refused requests must leave room for the signals with which a run can be told to go on. */
const SIGNALS_MAX = JOB_STEPS_MAX / 2

/** Sends a request unless the run has had it. Rejects with `JobArgumentError` or `StorageError`. */
export async function sendRequest(queue: Queue, request: RunRequest): Promise<RequestReport> {
  const { jobs } = queue
  const { input, name, run } = request
  const key = keyOf(request)
  const [known, beyond] = await Promise.all([
    storedOutcome(jobs, request),
    jobs.partSizes(run, numberedPart(JOB_PARTS.signal, SIGNALS_MAX - 1)),
  ])
  if (known !== undefined) return known
  if (beyond.length > 0) {
    if (await isKept(jobs, request)) return outcomeOf(jobs, request)
    const wanted = `at most ${SIGNALS_MAX}; let it continue as a new run`
    throw new JobArgumentError(queue.name, 'the requests and signals of one run', wanted)
  }
  const value = `{"key":${JSON.stringify(key)},"input":${input}}`
  const signal = { key: SIGNAL_KEY_PREFIX + key, name: REQUEST_SIGNAL_PREFIX + name, value }
  const { outcome } = await jobs.signals.add(run, signal, 'sender')
  if (outcome === 'stored') return { outcome: 'pending' }
  const isWaiting = outcome === 'repeated' && (await isKept(jobs, request))
  const report = await outcomeOf(jobs, request)
  if (report.outcome !== 'pending' || isWaiting) return report
  if (outcome !== 'repeated') return { outcome: 'unsent' }
  return { outcome: 'unanswered', reason: 'the run that had it has been replaced' }
}

export async function outcomeOf(jobs: JobStore, request: RunRequest): Promise<RequestReport> {
  // The state is read first, so an ended run has stored all of its answers by the second read.
  const [{ error, state }] = (await jobs.reports([request.run])) as [JobReport]
  const known = await storedOutcome(jobs, request)
  if (known !== undefined) return known
  if (isOpenJob(state)) return { outcome: 'pending' }
  if (state === 'unknown') return { outcome: state, reason: error ?? state }
  // The run's error is left out, because the right to send requests does not include it.
  const ended = { outcome: 'unanswered', reason: `the run has ended as ${state}` } as const
  return (await recordedOutcome(jobs, request)) ?? ended
}

/** Returns the parts that are stored together with a list of records. */
export function answersIn(list: string): JobPart[] {
  return (parseJson(list) as StepRecord[]).flatMap(({ answer, result }) => {
    if (typeof answer?.key !== 'string') return []
    const { key, outcome } = answer
    const report = outcome === 'answered' ? { outcome, result } : { outcome, reason: result }
    return { name: partNameOf(key), value: encodeJson(report) }
  })
}

/** Call it when a run starts over. It deletes the outcomes of requests whose keys are forgotten. */
export async function pruneAnswers(jobs: JobStore, id: string): Promise<void> {
  const answers = await jobs.partSizes(id, JOB_PARTS.answer)
  if (answers.length === 0) return
  const prefix = JOB_PARTS.signalKey + SIGNAL_KEY_PREFIX
  const keys = await jobs.partSizes(id, prefix)
  const kept = new Set(keys.map(({ name }) => partNameOf(name.slice(prefix.length).trimEnd())))
  const forgotten = answers.filter(({ name }) => !kept.has(name))
  if (forgotten.length > 0) await jobs.removeParts(forgotten.map(({ name }) => ({ id, name })))
}

async function storedOutcome(
  jobs: JobStore,
  request: RunRequest,
): Promise<RequestReport | undefined> {
  const [part] = await jobs.parts(request.run, partNameOf(keyOf(request)), '')
  return part && (parseJson(part.value) as RequestReport)
}

/** A replica of release 0.5.0 stores a record without the part for its answer. */
async function recordedOutcome(
  jobs: JobStore,
  request: RunRequest,
): Promise<RequestReport | undefined> {
  const key = keyOf(request)
  for await (const list of numberedParts(jobs, request.run, JOB_PARTS.step)) {
    const parts = list.includes(JSON.stringify(key)) ? answersIn(list) : []
    const part = parts.find(({ name }) => name === partNameOf(key))
    if (part !== undefined) return parseJson(part.value) as RequestReport
  }
  return undefined
}

/** The key of a request outlives its signal if `startOrSignal` replaces the run. */
async function isKept(jobs: JobStore, request: RunRequest): Promise<boolean> {
  const start = `"value":{"key":${JSON.stringify(keyOf(request))},`
  for await (const text of numberedParts(jobs, request.run, JOB_PARTS.signal))
    if (text.includes(start)) return true
  return false
}

function keyOf({ id, name }: RunRequest): string {
  return `${encodeURIComponent(name)}/${id}`
}

/** The space keeps one key from being the prefix of another. */
function partNameOf(key: string): string {
  return `${JOB_PARTS.answer}${key} `
}
