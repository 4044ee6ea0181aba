/** The promises about signals, requests, output and slots, which the interpreter lacks. */

import { isDeepStrictEqual } from 'node:util'
import type { JobStatus, RunHandle } from '../../../../src/index.ts'
import type { SignalRecord } from '../../../../src/jobs/wire/index.ts'
import { comparable } from './judge.ts'
import { chunkOf, type Observations, type RunObservations } from './observations.ts'
import type { Part } from './programs.ts'
import { Violation } from './violation.ts'

/** @throws {Violation} If the answer to a sender was untrue. */
export function checkAnswers(part: Part, status: JobStatus, seen: RunObservations): void {
  const used = [...seen.refused].find((value) => seen.received.has(value))
  if (used !== undefined) throw new Violation('refused signal seen', used)
  if (part.kind !== 'drain' || status.state !== 'completed') return
  const events = status.result as string[]
  const lost = [...seen.signalledMs.keys()].filter(
    (value) => value.startsWith('event-') && !events.includes(value),
  )
  if (lost.length > 0) throw new Violation('accepted signal lost', `${lost} after ${events}`)
}

/**
 * A signal counts as accepted also if it was rejected at first, and its repetition was confirmed.
 * @throws {Violation} If the run's history lacks an accepted signal, or has it twice.
 */
export function checkSignals(accepted: readonly string[], stored: readonly SignalRecord[]): void {
  for (const id of accepted) {
    const { length } = stored.filter(({ value }) => value === id)
    if (length !== 1) throw new Violation('accepted signal lost', `${id} is stored ${length} times`)
  }
}

/** What the caller of a request has got. */
export type Reply =
  { readonly result: unknown } | { readonly code: string; readonly reason: string }

/**
 * Call it when the run has ended.
 * @throws {Violation} If the reply differs from what the function did, or from its repetition.
 */
export function checkReply(input: string, [reply, again]: Reply[], seen: RunObservations): void {
  const detail = `${input} got ${JSON.stringify(reply)}`
  if (!isDeepStrictEqual(reply, again))
    throw new Violation('reply changed', `${detail}, and then ${JSON.stringify(again)}`)
  const isBad = input.startsWith('bad')
  if (isBad && seen.handled.has(input)) throw new Violation('refused request handled', detail)
  const answer = comparable({ result: seen.answers.get(input) })
  const isRight = (): boolean => {
    if (reply === undefined) return false
    // A run that is cancelled at once may end between storing an answer and going on.
    if ('result' in reply)
      return seen.answers.has(input)
        ? isDeepStrictEqual(comparable(reply), answer)
        : seen.handled.has(input)
    if (reply.code === 'request_refused') return isBad && reply.reason === input
    return !seen.answers.has(input) && (reply.code !== 'request_failed' || !isBad)
  }
  if (!isRight()) throw new Violation('wrong reply', `${detail}, for ${JSON.stringify(answer)}`)
}

/** @throws {Violation} If a completed run lacks the chunk of a completed step, or has it twice. */
export async function checkOutput(run: RunHandle, seen: RunObservations): Promise<void> {
  const expected = [...seen.generations].flatMap(([generation, { attempts, storedMs }]) =>
    attempts
      .filter(({ attempt, work }) => work.writes && attempt > work.failures)
      .filter(({ attempt, step }) => storedMs.has(`${step} ${attempt}`))
      .map((attempt) => chunkOf(generation, attempt)),
  )
  if (expected.length === 0) return
  let chunks: { readonly offset: number; readonly value: unknown }[] = []
  for await (const event of run.output())
    if (event.type === 'chunk') chunks.push(event)
    else if (event.type === 'rewind') chunks = chunks.filter(({ offset }) => offset <= event.offset)
  for (const chunk of expected) {
    const { length } = chunks.filter(({ value }) => value === chunk)
    if (length !== 1) throw new Violation('wrong output', `it has ${length} chunks of ${chunk}`)
  }
}

interface Shift {
  readonly id: string
  /** The workflow and the key, which together have the slots. */
  readonly line: string
  readonly path: string
  readonly fromMs: number
  readonly untilMs: number
}

/** Returns one violation for each run that has worked when it should have been waiting. */
export function slotViolations(observations: Observations, limit: number): Violation[] {
  const found = new Map<string, Violation>()
  const add = (id: string, rule: string, detail: string) =>
    found.set(`${id} ${rule}`, new Violation(rule, detail).of(id))
  const shifts = [...observations.runs].flatMap(([id, seen]) => shiftsOf(id, seen))
  for (const { fromMs, id, line } of shifts) {
    const now = shifts.filter(
      (other) => other.line === line && other.fromMs <= fromMs && fromMs < other.untilMs,
    )
    const count = (some: readonly Shift[]) => new Set(some.map((one) => one.id)).size
    // A parent that has lent its slot may run its other steps meanwhile, as in `Promise.all`.
    const youngest = now.filter(({ path }) => !now.some((one) => one.path.startsWith(`${path}.`)))
    const paths = [...new Set(now.map(({ path }) => path))]
    if (count(youngest) > limit)
      add(id, 'above the limit', `the runs ${paths} work at once in ${line}`)
  }
  // With more slots, a run may have got one earlier than another, and still reach a worker later.
  if (limit === 1)
    for (const [id, seen] of observations.runs) {
      const passed = passedBy(seen, observations)
      if (passed !== undefined) add(id, 'jumped the line', `it began before ${passed}`)
    }
  return [...found.values()]
}

/**
 * An attempt that has run once and was stored had its run all along. Any other may have outlasted
 * a cancellation or a delivery.
 */
function shiftsOf(id: string, seen: RunObservations): Shift[] {
  const line = lineOf(seen)
  const path = `${seen.beginning?.input.path}`
  if (line === undefined) return []
  return [...seen.generations.values()].flatMap(({ attempts, storedMs }) =>
    attempts.flatMap(({ attempt, endedMs: untilMs, startedMs: fromMs, step }) => {
      const { length } = attempts.filter((one) => one.step === step && one.attempt === attempt)
      const isSure = length === 1 && untilMs !== undefined && storedMs.has(`${step} ${attempt}`)
      return isSure ? { id, line, path, fromMs, untilMs } : []
    }),
  )
}

/** Returns an earlier run that this one has passed, although no parent was waiting for it. */
function passedBy(
  seen: RunObservations,
  { askedMs, cleanupChildren, runs }: Observations,
): string | undefined {
  const { beginning } = seen
  const line = lineOf(seen)
  if (beginning === undefined || beginning.input.isAwaited || line === undefined) return undefined
  if (cleanupChildren.has(beginning.input.path)) return undefined
  const [id] =
    [...runs].find(
      ([, other]) =>
        lineOf(other) === line &&
        !other.isCancelAsked &&
        Number(other.startedMs) < Number(askedMs.get(beginning.input.path)) &&
        Number(other.beginning?.atMs) > beginning.atMs,
    ) ?? []
  return id
}

function lineOf({ beginning }: RunObservations): string | undefined {
  return beginning?.input.key && `${beginning.workflow} ${beginning.input.key}`
}
