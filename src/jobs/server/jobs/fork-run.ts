/** Stores a new run with a part of another run's history. fork-history.ts chooses that part. */

import { defined } from '../../../core/base/index.ts'
import {
  encodeJson,
  ownerOfJob,
  parseJson,
  RawJson,
  userJobId,
  workflowOfQueue,
} from '../../../core/wire/index.ts'
import { JOB_PARTS, numberedPart } from '../../storage/index.ts'
import {
  type ForkAnswer,
  isOpenJob,
  type JobState,
  type QueueSendOptions,
  RESERVED_HEADER_PREFIX,
  RUN_INPUT_KEPT,
  type RunStart,
  type SignalRecord,
  type StepRecord,
  storedOriginOf,
} from '../../wire/index.ts'
import { checkMessageId, defaultOptions, sendOptions } from '../front/config.ts'
import { JobMovingError, RunNotForkableError } from '../front/jobs/job-errors.ts'
import { numberedParts } from '../front/jobs/job-parts.ts'
import {
  type CopiedHistory,
  type JobStore,
  jobOptions,
  type StoredJob,
} from '../front/jobs/job-store.ts'
import { isFair } from '../front/key-options.ts'
import type { Queue } from '../front/queue.ts'
import { type ForkChoice, forkHistory } from './fork-history.ts'
import { parentsOf } from './job-inspection.ts'
import { messageOfRun, type RunMessage } from './run-origin.ts'

export interface ForkOrder extends ForkChoice {
  /** The id of the new run. It gets the user of the original. */
  readonly id: string
  /** A new random key. See `BlockedJob.repeatKey`. */
  readonly repeatKey: string
  readonly isDryRun: boolean
  readonly timeoutMs?: number | undefined
  readonly headers?: Readonly<Record<string, string>> | undefined
}

/**
 * Names the fork, so that a queue with deduplication does not take it for the original's message.
 */
export const FORK_HEADER = 'x-mpreg-run-fork'

/** Rejects with `RunNotForkableError`, `JobMovingError`, `QueueOptionError` or `StorageError`. */
export async function forkRun(
  queue: Queue,
  originalId: string,
  order: ForkOrder,
): Promise<ForkAnswer> {
  const { jobs, name } = queue
  const refuse = (why: string) => new RunNotForkableError(name, originalId, why)
  if (workflowOfQueue(name) === undefined) throw refuse('only the runs of a workflow have steps')
  // Such headers could tie the fork to the parent or the rivals of another run.
  const reserved = Object.keys(order.headers ?? {}).find((one) =>
    one.startsWith(RESERVED_HEADER_PREFIX),
  )
  if (reserved !== undefined) throw refuse(`the header ${reserved} is reserved; rename it`)
  const owner = ownerOfJob(originalId)
  if (owner === undefined && ownerOfJob(order.id) !== undefined)
    throw refuse('the id of the fork names a user, and the original has none; choose another id')
  const id = checkMessageId(name, owner === undefined ? order.id : userJobId(owner.id, order.id))
  const forkOf = { job_id: originalId, step: order.step.toWellFormed() }
  const earlierFork = async (): Promise<ForkAnswer> => {
    if (id !== originalId && (await isFork(jobs, id, forkOf)))
      return { job_id: id, is_new: false, plan: null }
    throw refuse(`another run has the id ${id}; choose another id for the fork`)
  }
  if ((await jobs.stored(id)) !== undefined) return earlierFork()

  const { history, job, payload, started } = await readOriginal(queue, originalId, order)
  const [start, ...others] = history.records as [StepRecord, ...StepRecord[]]
  const { repeatKey } = order
  const options = optionsOfFork(queue, job, started, { ...order, id })
  const message = { topic: name, options, repeatKey }
  const refusal = await queue.refusalOf({ ...message, payload: new RawJson(payload), id })
  if (refusal !== undefined) throw refuse(refusal.text)
  if (order.isDryRun) return { job_id: id, is_new: false, plan: history.plan }
  if (queue.moves?.isLeaving === true) throw new JobMovingError(name, originalId)

  const first = { ...start, ...originOf(payload, started, forkOf) }
  const { isNew, problem } = await jobs.block(
    id,
    { ...message, payload, after: [] },
    storedHistory([first, ...others], history.signals),
  )
  if (problem !== undefined) throw refuse(problem)
  return isNew ? { job_id: id, is_new: true, plan: history.plan } : earlierFork()
}

/** Reads a run, and chooses what its fork gets. It rejects like {@link forkRun}. */
export async function readOriginal(queue: Queue, originalId: string, choice: ForkChoice) {
  const { jobs, name } = queue
  const refuse = (why: string) => new RunNotForkableError(name, originalId, why)
  const job = await jobs.stored(originalId)
  if (job === undefined) throw refuse('there never was such a run, or it is no longer kept')
  const lists = await allParts(jobs, originalId, JOB_PARTS.step)
  const signals = await allParts(jobs, originalId, JOB_PARTS.signal)
  if (lists.length > 0 && (await firstList(jobs, originalId)) !== lists[0])
    throw refuse('it has started over or was pruned while it was being read; try again')
  queue.encryption.checkReadable(originalId, { message: job.message, signals, steps: lists })
  const original = {
    isOpen: isOpenJob(job.state as JobState),
    parents: (await parentsOf(jobs, originalId)).map(({ queue_name }) => queue_name),
    records: lists.flatMap((text) => parseJson(text) as StepRecord[]),
    signals: signals.map((text) => parseJson(text) as SignalRecord),
  }
  const history = forkHistory(original, { ...choice, step: choice.step.toWellFormed() })
  if ('refusal' in history) throw refuse(history.refusal)
  const start = history.records[0] as StepRecord
  const started = messageOfRun(job, lists)
  // A later generation has its input in its first record.
  const isContinued = (start.result as RunStart | undefined)?.generation !== undefined
  const payload = started.payload ?? (isContinued ? 'null' : undefined)
  if (payload === undefined)
    throw refuse('it has completed, and its input was too large to be kept; start a new run')
  return { history, job, lists, original, payload, started }
}

export function storedHistory(
  records: readonly StepRecord[],
  signals: readonly SignalRecord[],
): CopiedHistory {
  const texts = signals.map((signal) => encodeJson(signal))
  const parts = [
    ...numbered(JOB_PARTS.step, listsOf(records)),
    ...numbered(JOB_PARTS.signal, texts),
  ]
  return { parts, signalCount: signals.length }
}

/**
 * A stored fork that has started over may lack `fork_of`, and then has only the header.
 */
async function isFork(jobs: JobStore, id: string, forkOf: ForkOrigin): Promise<boolean> {
  const [first] = JSON.parse((await firstList(jobs, id)) ?? '[]') as StepRecord[]
  const stored = first?.origin?.fork_of
  if (stored !== undefined) return stored.job_id === forkOf.job_id && stored.step === forkOf.step
  return (await jobs.stored(id))?.message?.options.headers?.[FORK_HEADER] === id
}

type ForkOrigin = NonNullable<NonNullable<StepRecord['origin']>['fork_of']>

async function allParts(jobs: JobStore, id: string, prefix: string): Promise<string[]> {
  const texts: string[] = []
  for await (const text of numberedParts(jobs, id, prefix)) texts.push(text)
  return texts
}

export async function firstList(jobs: JobStore, id: string): Promise<string | undefined> {
  return (await jobs.parts(id, numberedPart(JOB_PARTS.step, 0), ''))[0]?.value
}

/**
 * The fork inherits only what is also known of a completed run.
 * @throws {QueueOptionError} If the timeout or a header is invalid.
 */
export function optionsOfFork(
  { config, name }: Queue,
  { key, message, tags }: StoredJob,
  { headers: { due_at, schedule }, priority }: RunMessage,
  { headers: given, id, timeoutMs }: ForkOrder,
): QueueSendOptions {
  const fairKey = message === undefined ? key : message.options.fair_key
  const asked = defined({ headers: given, run_timeout_ms: timeoutMs, tags }) as QueueSendOptions
  const { headers } = sendOptions(name, asked, defaultOptions(config))
  return jobOptions({
    ...defined({ priority }),
    ...(isFair(config) && typeof fairKey === 'string' && { fair_key: fairKey }),
    headers: { ...headers, ...defined({ due_at, schedule }), [FORK_HEADER]: id },
  })
}

/** A worker adds this only to a run without records. See `messageOfRun`. */
function originOf(
  payload: string,
  { headers, priority }: RunMessage,
  forkOf: ForkOrigin,
): Pick<StepRecord, 'input' | 'origin'> {
  return {
    input: payload.slice(0, RUN_INPUT_KEPT).toWellFormed(),
    origin: { ...storedOriginOf(payload, headers, priority), fork_of: forkOf },
  }
}

/** Each record gets a list of its own, because the details of a run omit results of long lists. */
function listsOf(records: readonly StepRecord[]): string[] {
  return records.map((record) => encodeJson([defined(record)]))
}

function numbered(prefix: string, values: readonly string[]) {
  return values.map((value, place) => ({ name: numberedPart(prefix, place), value }))
}
