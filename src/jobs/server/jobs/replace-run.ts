/**
 * Lets a fork take the place of its original. The run keeps its id, and starts over as it does with
 * `continueAsNew`, but its next generation begins with the copied steps. So nothing that addresses
 * it needs a redirect, and its steps get new idempotency keys.
 */
import { backOff, type Env } from '../../../core/base/index.ts'
import { RawJson, workflowOfQueue } from '../../../core/wire/index.ts'
import { INTERRUPTED_NOTE, JOB_PARTS, numberedPart } from '../../storage/index.ts'
import {
  CANCEL_SIGNAL,
  type CancelRequest,
  type ForkAnswer,
  JOB_RETRY_HEADER,
  type QueueSendOptions,
  RESERVED_HEADER_PREFIX,
  RUN_FIRST_ID_HEADER,
  RUN_INSTANCE_HEADER,
  RUN_TIMEOUT_HEADER,
  type RunStart,
  type StepRecord,
  storedOriginOf,
} from '../../wire/index.ts'
import { checkMessageId } from '../front/config.ts'
import { JobMovingError, RunNotForkableError } from '../front/jobs/job-errors.ts'
import type { Queue } from '../front/queue.ts'
import {
  FORK_HEADER,
  type ForkOrder,
  firstList,
  optionsOfFork,
  readOriginal,
  storedHistory,
} from './fork-run.ts'
import type { AbandonedJob } from './planned-jobs.ts'

type Original = Awaited<ReturnType<typeof readOriginal>>

/** The caller cancels the `abandoned` jobs. A repeated request names them again. */
type Replaced = ForkAnswer & { readonly abandoned: readonly AbandonedJob[] }

/**
 * The plan does not list the steps that were stored after the read. So only a run that has changed
 * during each of this many tries is replaced despite new steps.
 */
const EXACT_TRIES = 3
const TRIES_MAX = 6
/** A new step with this text always needs another try, because its job must be cancelled. */
const TIED_JOB = '"is_tied":true'

/** Rejects like `forkRun`. The id of the order only tells a repeated request. */
export async function replaceRun(
  env: Env,
  queue: Queue,
  id: string,
  order: ForkOrder,
): Promise<Replaced> {
  const { name } = queue
  const refuse = (why: string) => new RunNotForkableError(name, id, why)
  if (workflowOfQueue(name) === undefined) throw refuse('only the runs of a workflow have steps')
  if ((order.timeoutMs ?? order.headers) !== undefined)
    throw refuse('a fork that replaces it keeps its timeoutMs and headers; leave those options out')
  checkMessageId(name, order.id)
  // All tries mean the run that has the id now. If there is none, no run matches the time 0.
  const beganMs = (await queue.erasure.current(id))?.beganMs ?? 0
  for (let tries = 1; tries <= TRIES_MAX; tries++) {
    if (tries > EXACT_TRIES + 1) await backOff(env, tries - EXACT_TRIES)
    const answer = await tryToReplace(queue, id, order, { beganMs, isExact: tries <= EXACT_TRIES })
    if (answer !== undefined) return answer
  }
  throw refuse(
    'it keeps getting signals or starting jobs, or its last handler is still running; try again',
  )
}

/** Returns undefined if the run has changed between the read and the write. */
async function tryToReplace(
  queue: Queue,
  id: string,
  order: ForkOrder,
  { beganMs, isExact }: { readonly beganMs: number; readonly isExact: boolean },
): Promise<Replaced | undefined> {
  const { jobs, name } = queue
  const refuse = (why: string) => new RunNotForkableError(name, id, why)
  // An equal request may replace the run during the read, and so make the read fail.
  const [reading] = await Promise.allSettled([readOriginal(queue, id, order)])
  const [first] = JSON.parse((await firstList(jobs, id)) ?? '[]') as StepRecord[]
  const earlier = first?.origin?.replacement
  if (earlier?.id === order.id) {
    const abandoned = order.isDryRun ? [] : earlier.abandoned
    return { job_id: id, is_new: false, plan: null, abandoned }
  }
  if (reading.status === 'rejected') throw reading.reason
  const read = reading.value
  const { history, job, lists, original, payload } = read
  const { abandoned, plan } = history
  if (isCancelling(read)) throw refuse('it is being cancelled; replace it once it has ended')
  const message = {
    topic: name,
    options: optionsOf(queue, read, order),
    repeatKey: order.repeatKey,
  }
  const refusal = original.isOpen
    ? undefined
    : await queue.refusalOf({ ...message, payload: new RawJson(payload), id })
  if (refusal !== undefined) throw refuse(refusal.text)
  if (order.isDryRun) return { job_id: id, is_new: false, plan, abandoned: [] }
  if (queue.moves?.isLeaving === true) throw new JobMovingError(name, id)
  const seen = {
    beganMs,
    endedMs: original.isOpen ? undefined : job.sinceMs,
    generation: INTERRUPTED_NOTE.generation.exec(lists[0] ?? '')?.[1] ?? '',
    signalCount: original.signals.length,
    nextList: numberedPart(JOB_PARTS.step, lists.length),
    conflictingText: isExact ? '' : TIED_JOB,
  }
  const stored = storedHistory(nextGeneration(read, order), history.signals)
  const { isNew, problem } = await jobs.rewind(id, seen, stored, { ...message, payload, after: [] })
  if (problem !== undefined) throw refuse(problem)
  return isNew ? { job_id: id, is_new: true, plan, abandoned } : undefined
}

function isCancelling({ original, started }: Original): boolean {
  const retry = started.headers[JOB_RETRY_HEADER]
  return (
    original.isOpen &&
    (original.records.some(({ note }) => note === 'cancellation') ||
      original.signals.some(
        ({ name, value }) => name === CANCEL_SIGNAL && (value as CancelRequest).retry === retry,
      ))
  )
}

function nextGeneration(
  { history, original, payload, started }: Original,
  { id }: ForkOrder,
): StepRecord[] {
  const [start, ...others] = history.records as [StepRecord, ...StepRecord[]]
  const before = start.result as RunStart | undefined
  const generation = (before?.generation ?? 0) + 1
  const input = before?.generation === undefined ? new RawJson(payload) : before.input
  const origin = {
    ...storedOriginOf('', started.headers, started.priority),
    fork_of: original.records[0]?.origin?.fork_of,
    replacement: { id, abandoned: history.abandoned },
  }
  // A worker forgets the failures whose `retry` is not that of its message.
  const retry = original.isOpen ? started.headers[JOB_RETRY_HEADER] : undefined
  const first = { ...start, result: { ...before, generation, input }, origin }
  // The generation must be the first member. See INTERRUPTED_NOTE.
  return [first, ...others].map(({ generation: _, ...record }) => ({
    generation,
    ...record,
    retry,
  }))
}

/** An ended run needs a new message. Its instance lets it be cancelled again. */
function optionsOf(queue: Queue, { job, started }: Original, order: ForkOrder): QueueSendOptions {
  const options = optionsOfFork(queue, job, started, order)
  const { [FORK_HEADER]: _, ...ofFork } = options.headers ?? {}
  const kept = Object.entries(started.headers).filter(
    ([name]) =>
      !name.startsWith(RESERVED_HEADER_PREFIX) ||
      name === RUN_TIMEOUT_HEADER ||
      name === RUN_FIRST_ID_HEADER ||
      name === FORK_HEADER,
  )
  return {
    ...options,
    headers: { ...Object.fromEntries(kept), ...ofFork, [RUN_INSTANCE_HEADER]: order.repeatKey },
  }
}
