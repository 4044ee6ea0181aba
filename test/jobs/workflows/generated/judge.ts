/** Compares a run with the interpreter, which follows the order of the outcomes that it stored. */
import { isDeepStrictEqual } from 'node:util'
import type { JobStatus } from '../../../../src/index.ts'
import { isOpenJob, type SignalRecord, type StepRecord } from '../../../../src/jobs/wire/index.ts'
import { WRITES_MAX } from './faulty-client.ts'
import { Interpreter, type OpenStep, type Outcome } from './interpreter.ts'
import type { Attempt, GenerationObservations, RunObservations } from './observations.ts'
import { pathsTaken } from './paths.ts'
import { placeOf } from './places.ts'
import type { Part } from './programs.ts'
import { Violation } from './violation.ts'

export interface Evidence {
  readonly part: Part
  /** Whether a cancellation ends the run at once, without its cleanup. */
  readonly isForced?: boolean | undefined
  readonly status: JobStatus
  /** The generation to which the records belong. */
  readonly generation: number
  /** Whether a release without the calls of `patched` has been deployed. */
  readonly isRemoved: boolean
  readonly records: readonly StepRecord[]
  readonly signals: readonly SignalRecord[]
  readonly seen: RunObservations
  /** Whether a fault may have taken the run from the worker of this attempt. */
  mayHaveLost(attempt: Attempt): boolean
}

/** A worker acts on an answer of the storage for this long. */
export const TRUSTED_MS = 1_100
/** The clocks of the test and of the storage are rounded in different ways. */
const ROUNDING_MS = 3

export class Judge {
  readonly #evidence: Evidence
  readonly #seen: GenerationObservations
  readonly #model: Interpreter
  readonly #used = new Set<number>()
  /** The overtaken records whose steps the function has not asked for yet, oldest first. */
  readonly #unasked = new Set<StepRecord>()

  /** @throws {Violation} If the run has had effects on both paths of a change. */
  constructor(evidence: Evidence) {
    const { generation, isRemoved, part, records, seen, status } = evidence
    this.#evidence = evidence
    this.#seen = seen.generation(generation)
    for (const earlier of seen.generations.values()) pathsTaken(part, earlier, [])
    const taken = pathsTaken(part, this.#seen, records)
    const isNoted = (answer: StepRecord['note'], change: string) =>
      records.some(
        ({ name, note }) => note === answer && name.slice(name.indexOf(':') + 2) === change,
      )
    // A worker may try the answer false in a replay, and discard it before it stores the other one.
    const isDenied = (change: string) =>
      this.#seen.denied.has(change) && (!isOpenJob(status.state) || isNoted('unpatched', change))
    // A path without steps leaves no trace except for the answer of `patched`.
    const isPatched = (change: string) =>
      taken.get(change) ?? (isNoted('patch', change) || (isRemoved && !isDenied(change)))
    this.#model = new Interpreter(part, { generation, isPatched })
  }

  /** @throws {Violation} If the function in one process could not have seen these outcomes. */
  async follow(): Promise<void> {
    const model = this.#model
    const { records } = this.#evidence
    if (records.length > WRITES_MAX) throw new Violation('engine loops', `${records.at(-1)?.name}`)
    await model.idle()
    const { cancelledAt, notedAt } = cancellationIn(records)
    const afterTimeout = waitsAfterReopenedTimeouts(records)
    for (const [place, record] of records.entries()) {
      if (place === cancelledAt) {
        model.cancel()
        await model.idle()
      }
      const isOvertaken = (place >= cancelledAt && place < notedAt) || afterTimeout.has(record)
      if (isOvertaken) this.#noteOvertaken(record)
      else if (record.answer?.outcome === 'refused') this.#used.add(record.signal as number)
      else if (this.#reachesFunction(record)) this.#apply(record)
      do await model.idle()
      while (this.#applyNextOvertaken())
    }
  }

  /** Returns a signal to send if the run cannot go on without one. */
  neededSignal(): string | undefined {
    // A detached child may be waiting for the slot of this run.
    const open = [...this.#model.open.values()].filter(({ isDetached }) => !isDetached)
    const isStuck = ({ isCancelled, kind, ms, signals }: OpenStep) =>
      kind === 'wait' && ms === undefined && !isCancelled && this.#unused(signals).length === 0
    return open.every(isStuck) ? [open.at(-1)?.signals ?? []].flat()[0] : undefined
  }

  /**
   * Whether a deadline can still cancel the function. After that, only cleanups and shields go on.
   */
  get isCancellable(): boolean {
    return !this.#model.isCancelled && this.#model.ending === undefined
  }

  get openSteps(): string[] {
    return [...this.#model.open].map(([name, { kind }]) => `${kind} ${JSON.stringify(name)}`)
  }

  /** @throws {Violation} If the run has not ended as the interpreter does. */
  checkEnding(): void {
    const { isForced, seen, status } = this.#evidence
    const { ending, isCancelled } = this.#model
    const isCutShort = status.state === 'cancelled' && !isCancelled
    const isAsked = seen.isCancelAsked && seen.retriedMs === undefined
    if (isCutShort && !isAsked) throw new Violation('wrong ending', 'it was cancelled')
    if (isCutShort && !isForced && this.#seen.attempts.length > 0)
      throw new Violation('no cleanup', 'it was cancelled at once although a step had begun')
    // A forced cancellation also ends a cleanup that the worker has already begun.
    if (isCutShort || (isForced && isAsked && status.state === 'cancelled')) return
    const isPromised = seen.cancelledMs !== undefined && seen.retriedMs === undefined
    if (isPromised && status.state === 'completed')
      throw new Violation('wrong ending', 'it has completed although cancel resolved with true')
    if (ending === undefined || this.#model.open.size > 0)
      throw new Violation(
        'wrong ending',
        `it is ${status.state} (${status.error}), with open steps ${this.openSteps}`,
      )
    const error = 'error' in ending && ending.error !== 'cancelled' ? ending.error : undefined
    const value = 'value' in ending ? ending.value : undefined
    const state = error !== undefined ? 'failed' : isCancelled ? 'cancelled' : 'completed'
    const expected = state === 'cancelled' ? [state] : [state, error ?? value]
    const actual = [status.state, status.error ?? status.result].slice(0, expected.length)
    if (!isDeepStrictEqual(comparable(actual), comparable(expected)))
      throw new Violation(
        'wrong ending',
        `${JSON.stringify(actual)} instead of ${JSON.stringify(expected)}`,
      )
  }

  /** @throws {Violation} If a step has run when it should not have. */
  checkAttempts(): void {
    for (const generation of this.#evidence.seen.generations.values()) this.#checkSteps(generation)
  }

  #checkSteps({ attempts, jobs, storedMs }: GenerationObservations): void {
    const { isForced, mayHaveLost, records, seen } = this.#evidence
    const { cancelledMs = Number.NaN, retriedMs = Number.POSITIVE_INFINITY } = seen
    const reset = records.filter((record) => this.#isReset(record)).map(({ name }) => name)
    const notes = records.flatMap(({ note }) => note ?? [])
    const repeats = new Map<string, number>()
    const { cancelledAt, notedAt } = cancellationIn(records)
    // The end of the function has aborted these steps, and the cleanup may need each once more.
    const aborted = new Set(
      records.slice(cancelledAt, notedAt).flatMap((one) => (one.is_cancelled ? one.name : [])),
    )
    for (const [step, ids] of jobs)
      if (ids.size > 1) throw new Violation('job submitted twice', step)
    for (const [at, one] of attempts.entries()) {
      const { attempt, startedMs, step, worker } = one
      if (isForced && startedMs > cancelledMs + TRUSTED_MS && startedMs < retriedMs)
        throw new Violation('step after cancel', step)
      if (!mayHaveLost(one)) checkCheckpoint(one, attempts)
      if (reset.includes(step)) continue
      const key = `${step} ${attempt}`
      if (startedMs > (storedMs.get(key) ?? Number.NaN) + TRUSTED_MS)
        repeats.set(key, (repeats.get(key) ?? 0) + 1)
      if ((repeats.get(key) ?? 0) > repeatsAllowed(records, one))
        throw new Violation('stored step ran again', step)
      for (const earlier of attempts.slice(0, at).filter((other) => other.step === step)) {
        const isBusy =
          !earlier.isWaiting && (earlier.endedMs ?? Number.POSITIVE_INFINITY) > startedMs
        if (earlier.worker === worker && isBusy) throw new Violation('step ran twice at once', step)
        const isRepeat = earlier.attempt === attempt && !mayHaveLost(earlier) && !mayHaveLost(one)
        if (isRepeat && !aborted.delete(step.toWellFormed()))
          throw new Violation('step ran again', `${step}, with the notes ${notes}`)
      }
    }
  }

  #reachesFunction(record: StepRecord): boolean {
    const { followed_by: followedBy, name, note } = record
    if (note !== undefined || followedBy !== undefined || this.#isReset(record)) return false
    const { part, records } = this.#evidence
    // A wait goes on after its timeout if a signal came before the run could complete. So do the
    // waits that this timeout had cancelled.
    const next = records.slice(records.indexOf(record) + 1).find((other) => other.name === name)
    const isReopened =
      record.state === 'timed_out'
        ? next !== undefined
        : record.is_cancelled === true && next?.reopened_for !== undefined
    return !isReopened && placeOf(part, name)?.isInner !== true
  }

  /** Whether this is a failure that a retry of the run has taken back. */
  #isReset(record: StepRecord): boolean {
    const { records, seen } = this.#evidence
    if (seen.retriedMs === undefined || record.state !== 'failed') return false
    // A request to retry that is repeated may find the run failed again.
    return record.retry === undefined || records.at(-1)?.retry !== record.retry
  }

  /** Keeps a record that a late cancellation, or the signal of a reopened wait, has overtaken. */
  #noteOvertaken(record: StepRecord): void {
    if (record.signal !== undefined) this.#used.add(record.signal)
    if (record.state !== 'waiting' && this.#reachesFunction(record)) this.#unasked.add(record)
  }

  /**
   * The replayed function takes another way than the one that has stored these records. So it may
   * ask for their steps later, or never. A stored step does not run again, unless it was cancelled
   * and is now needed. Returns false if the function waits for none of them.
   */
  #applyNextOvertaken(): boolean {
    const model = this.#model
    const record = this.#unasked.values().find(({ name }) => model.open.has(name))
    if (record === undefined) return false
    this.#unasked.delete(record)
    if (model.open.get(record.name)?.isCancelled) model.settle(record.name, { error: '' })
    else if (record.is_cancelled !== true) {
      // The signal has been kept for this step.
      if (record.signal !== undefined) this.#used.delete(record.signal)
      this.#apply(record)
      if (record.signal !== undefined) this.#used.add(record.signal)
    }
    return true
  }

  #apply(record: StepRecord): void {
    const { name, state } = record
    const step = this.#model.open.get(name)
    if (step === undefined)
      throw new Violation('impossible step', `${name} is ${state}; open are ${this.openSteps}`)
    if (state === 'waiting') return
    if (record.is_cancelled === true && !step.isCancelled) throw new Violation('wrong cancel', name)
    if (step.isCancelled && step.kind === 'wait' && record.signal !== undefined)
      throw new Violation('lost signal', `the withdrawn wait ${name} has used one`)
    this.#model.settle(name, step.isCancelled ? { error: '' } : this.#outcomeOf(step, record))
  }

  #outcomeOf(step: OpenStep, record: StepRecord): Outcome {
    const { error, name, result, signal, state } = record
    const { signals } = this.#evidence
    const tookMs = Number(this.#seen.endedMs.get(name)) - Number(this.#seen.begunMs.get(name))
    if (signal === undefined && tookMs < Number(step.ms) - ROUNDING_MS)
      throw new Violation('wait ended early', `${name} took ${tookMs} of ${step.ms} ms`)
    if (step.kind === 'wait') return { value: this.#waited(step, record) }
    const report = signals[signal ?? -1]?.value as { result: unknown } | undefined
    const stored = error ? { error: error.message } : { value: report ? report.result : result }
    const { outcome = stored } = step
    const isRight =
      'value' in outcome
        ? isDeepStrictEqual(comparable(outcome), comparable(stored))
        : `${comparable(error?.message ?? '')}`.includes(`${comparable(outcome.error)}`)
    if (!isRight)
      throw new Violation('wrong outcome', `${name} is ${state}: ${JSON.stringify(stored)}`)
    return stored
  }

  /** Returns what the wait resolves with, after checking which signal it has taken. */
  #waited({ ms, signals: names }: OpenStep, { name, signal }: StepRecord): unknown {
    const { seen, signals } = this.#evidence
    const [oldest] = this.#unused(names)
    const { name: sent, value } = signals[oldest ?? -1] ?? {}
    if (signal === undefined) {
      const deadlineMs = Number(this.#seen.begunMs.get(name)) + Number(ms) - ROUNDING_MS
      // Another open wait for the same signal may have been given it.
      const isWanted = [...this.#model.open].some(
        ([other, { signals }]) =>
          other !== name && this.#unused(signals).includes(oldest as number),
      )
      if (Number(seen.signalledMs.get(`${value}`)) < deadlineMs && !isWanted)
        throw new Violation('signal missed', `${name} timed out although ${value} was stored`)
      return undefined
    }
    if (signal !== oldest)
      throw new Violation('wrong signal', `${name} took ${signal}, not ${oldest}`)
    this.#used.add(signal)
    return typeof names === 'string' ? value : { name: sent, value }
  }

  #unused(names: OpenStep['signals'] = []): number[] {
    const wanted = [names].flat().map((name) => name.toWellFormed())
    return this.#evidence.signals.flatMap(({ name }, place) =>
      wanted.includes(name) && !this.#used.has(place) ? place : [],
    )
  }
}

/** Returns the places at which the function learns of its cancellation and of the note, or -1. */
function cancellationIn(records: readonly StepRecord[]) {
  const notedAt = records.findIndex(({ note }) => note === 'cancellation')
  return { notedAt, cancelledAt: records[notedAt]?.before ?? notedAt }
}

/**
 * Returns the records from each timeout that was taken back up to the reopening of its wait. The
 * function may only have waited in vain in between, so the record of any other step is left out.
 */
function waitsAfterReopenedTimeouts(records: readonly StepRecord[]): Set<StepRecord> {
  const between = records.flatMap((record, at) => {
    if (record.reopened_for === undefined) return []
    const endedAt = records.slice(0, at).findLastIndex(({ name }) => name === record.name)
    return records[endedAt]?.state === 'timed_out' ? records.slice(endedAt, at + 1) : record
  })
  return new Set(
    between.filter(({ kind, signal }) => ['wait', 'sleep'].includes(kind) && signal === undefined),
  )
}

/**
 * An inner step that was cancelled between its attempts begins anew with its outer step. So an
 * attempt that had failed before may run once more for each delivery that is lost afterwards.
 */
function repeatsAllowed(records: readonly StepRecord[], { attempt, step }: Attempt): number {
  const isOwn = ({ name }: StepRecord) => name === step.toWellFormed()
  const failedAt = records.findIndex(
    (one) => isOwn(one) && one.attempt === attempt && one.error !== undefined,
  )
  const cancelledAt = records.findIndex(
    (one, at) => at >= failedAt && isOwn(one) && one.is_cancelled && one.inside !== undefined,
  )
  if (failedAt === -1 || cancelledAt === -1) return 0
  return records.slice(cancelledAt).filter(({ note }) => note === 'interrupted').length
}

/** The values of checkpoints grow, so an attempt must not begin with one below a stored one. */
function checkCheckpoint(one: Attempt, all: readonly Attempt[]): void {
  const { checkpoint, startedMs, step } = one
  if (checkpoint === undefined) return
  const saves = all
    .slice(0, all.indexOf(one))
    .filter((other) => other.step === step)
    .flatMap((other) => other.saves ?? [])
  if (checkpoint !== 0 && !saves.some(({ value }) => value === checkpoint))
    throw new Violation('foreign checkpoint', `${step} began with ${checkpoint}`)
  const lost = saves.find(
    ({ storedMs, value }) => Number(storedMs) <= startedMs && value > checkpoint,
  )
  if (lost) throw new Violation('lost checkpoint', `${step} has ${checkpoint}, not ${lost.value}`)
}

/** A result travels as JSON, and the storage replaces half an emoji and, in an error, a NUL. */
export function comparable(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value), (_, one) =>
    typeof one === 'string' ? one.toWellFormed().replaceAll('\0', '\ufffd') : one,
  )
}
