/**
 * Decides whether this worker's code fits the history of a run.
 *
 * A change is *foreign* if the run has a note of it and this worker's code has never asked for it.
 * That code is either older than the change, or so new that the call has been removed. Only the
 * steps tell the two apart: only code that is on the run's side of the change comes to all that
 * were stored after the note. As long as the code comes to all of those, it may go on. It marks its
 * steps as `unasked`, because it may thereby take the run to the other side. See patch-answers.ts.
 *
 * Compare `patched` and `deprecatePatch` of Temporal, which needs one more deploy instead.
 */
import { problemText } from '../client/problem-texts.ts'
import type { StepRecord } from '../wire/browser.ts'
import type { History, PlacedRecord } from './history.ts'
import { type Changes, InnerFit } from './inner-fit.ts'
import type { Misfit } from './misfit.ts'
import type { OpenStep, RunDeps } from './open-step.ts'
import { type Asking, PatchAnswers, type Reading } from './patch-answers.ts'
import type { RunStore } from './run-store.ts'
import { WorkFit } from './work-fit.ts'

/**
 * If it is only possible that the code does not fit, other workers have this long to take the run.
 * The worker then goes on, because there may be no other code.
 */
const DOUBT_SECONDS = 3
/** The names of changes may be computed, so a worker remembers only this many. */
const KNOWN_CHANGES_MAX = 1_000

export class HistoryFit implements Changes {
  readonly #deps: RunDeps
  readonly #store: RunStore
  readonly #history: History
  readonly answers: PatchAnswers
  readonly unreached = new UnreachedSteps()
  readonly #inner: InnerFit
  readonly work: WorkFit
  /** The number of records that `unreached` knows of. */
  #readLength = 0
  /** The first step with an effect that was inserted at each value of `after`. */
  readonly #inserted = new Map<number, string>()
  /** How many records the function had seen when `patched` was last called. */
  #patchedAfter: number | undefined
  #ignoresDoubts = false
  /** Whether the reading is a trial that has not been found to fit yet. */
  #isOnTrial: boolean

  constructor(deps: RunDeps, store: RunStore, reading: Reading) {
    this.#deps = deps
    this.#store = store
    this.#history = store.history
    this.answers = new PatchAnswers(store, reading)
    this.#isOnTrial = reading.is === 'trial'
    this.#inner = new InnerFit(deps, store, this)
    this.work = new WorkFit(deps, store.history, this)
  }

  /** The name of a stored step that the function may still come to. */
  get nextStored(): string | undefined {
    return this.unreached.next
  }

  /** While this is true, no step may move unless {@link misfit} has just found nothing. */
  get needsCheck(): boolean {
    const { changes, unasked } = this.#history
    if (this.#isOnTrial || this.answers.unconfirmed.size > 0) return true
    if (unasked.size > 0 && this.unreached.size > 0) return true
    for (const change of changes.keys()) if (this.isForeign(change)) return true
    return this.#inner.hasOtherSteps || this.work.hasOtherSteps
  }

  /** Takes note of the records that other executions have stored. */
  catchUp(begun: { has(name: string): boolean }): void {
    for (const placed of this.#history.records.slice(this.#readLength)) {
      const { assumed_inside, before, followed_by, name, note, reopened_for } = placed.record
      const { inside = assumed_inside } = placed.record
      // A function that is cancelled at an earlier place need not come to the steps after it.
      if (before !== undefined)
        for (const { record } of this.unreached.all())
          if (record.after > before) this.unreached.drop(record.name)
      // Once a reopened wait has its signal, the function may pass by the waits that had followed
      // it.
      if (reopened_for !== undefined) this.unreached.drop(name)
      else if (inside !== undefined && note === undefined && !begun.has(name))
        this.#inner.add({ ...placed, record: { ...placed.record, inside } })
      // A replay does not ask for the steps inside a step that has ended.
      if ((note ?? followed_by ?? inside ?? reopened_for) === undefined && !begun.has(name))
        this.unreached.add(placed)
    }
    this.#readLength = this.#history.length
  }

  /** The function has asked for this step. */
  reach(step: OpenStep): void {
    const stored = this.#history.lastRecord(step.name)
    if (stored !== undefined) this.unreached.reach(stored)
    this.#inner.reach(step.name)
    this.work.reach(step)
    step.isInserted = stored === undefined ? this.nextStored !== undefined : !!stored.is_inserted
    step.unasked = stored?.unasked
    step.storesBeginning = step.after === this.#patchedAfter
    const hasEffect = step.kind !== 'sleep' && step.kind !== 'wait'
    if (step.isInserted && hasEffect && !this.#inserted.has(step.after))
      this.#inserted.set(step.after, step.name)
  }

  /** Marks a step that is about to get its first record, if the run has foreign changes. */
  mark(step: OpenStep): void {
    const unasked = [...this.#history.changes]
      .filter(([change, note]) => this.isForeign(change) && !this.#isBefore(note))
      .map(([change]) => change)
    if (unasked.length === 0) return
    step.unasked = unasked
    step.storesBeginning = true
  }

  /** @param seen The number of records that the function has seen. */
  patched(change: string, seen: number, asking: Omit<Asking, 'mayHavePassed'>): boolean {
    const { knownChanges } = this.#deps
    if (knownChanges.size < KNOWN_CHANGES_MAX) knownChanges.add(change)
    const passed = this.work.passedStep(change)
    const step = asking.inside ?? passed
    if (step !== undefined && !this.answers.has(change))
      this.#deps.adviseOnce('patched inside a step', { change, step })
    this.#patchedAfter = seen
    const mayHavePassed = this.#mayHavePassed(seen) || passed !== undefined
    return this.answers.answer(change, { ...asking, mayHavePassed })
  }

  /** Call it when {@link misfit} has found nothing, and the run goes on with these answers. */
  confirm(): void {
    if (this.#isOnTrial && this.#inner.awaitsAttempt) return
    this.#isOnTrial = false
    this.answers.confirm()
  }

  /**
   * Returns why the run must be left to another worker. Ask only when the function has received
   * all stored outcomes, because it has then come to all the stored steps that it has.
   */
  misfit(steps: Iterable<OpenStep>): Misfit | undefined {
    const open = [...steps]
    const passed = this.#inner.passedStep(open)
    if (this.#isOnTrial)
      return (
        this.#misreading() ??
        passed ??
        this.work.unexplained(this.answers, this.#store.message.messageId)
      )
    return (
      this.#unlessOverruled(passed) ??
      this.#unlessOverruled(this.#misfitOfCode(open)) ??
      this.#misreading() ??
      this.#unlessOverruled(this.#inner.hiddenStep()) ??
      this.#unlessOverruled(this.work.misreading()) ??
      this.work.otherWork(this.answers) ??
      this.work.doubt((misfit) => this.#unlessOverruled(misfit))
    )
  }

  /** Checks the answers that are not noted yet. */
  #misreading(): Misfit | undefined {
    const { reading, unconfirmed } = this.answers
    const [change = ''] = unconfirmed
    const firstPlace = Math.min(
      ...[...unconfirmed].map((one) => this.#history.changes.get(one)?.place ?? 0),
    )
    const isMissing = this.unreached.all().some(({ place }) => place >= firstPlace)
    // A trial that has changed no answer is the first reading again.
    const isWrong = unconfirmed.size === 0 ? this.#isOnTrial : isMissing && reading.is !== 'final'
    return isWrong ? { change, reason: problemText('other side'), kind: 'reading' } : undefined
  }

  #misfitOfCode(open: readonly OpenStep[]): Misfit | undefined {
    const repeated = open.find((step) => this.#mayHideLostStep(step))
    const found = [...this.#history.changes].flatMap(
      ([change, note]) => this.#misfitFor(change, note, repeated) ?? [],
    )
    return found.find(({ kind }) => kind === 'certain') ?? found[0]
  }

  /** The run goes on with a warning once no other worker or reading has removed a doubt. */
  #unlessOverruled(misfit: Misfit | undefined): Misfit | undefined {
    if (misfit === undefined || misfit.kind === 'certain') return misfit
    const { change, kind, reason } = misfit
    const { handedBackAt = Number.POSITIVE_INFINITY } = this.#history
    if (kind === 'reading') {
      if (this.answers.reading.is !== 'final') return misfit
    } else {
      this.#ignoresDoubts ||= this.#store.now() >= handedBackAt + DOUBT_SECONDS
      if (!this.#ignoresDoubts) return misfit
    }
    const run = this.#store.message.messageId
    this.#deps.adviseOnce('code may not fit', { run, change, reason })
    return undefined
  }

  /**
   * Whether an interrupted worker may have been in another step than this one. For inner steps,
   * that is asked before their outer step begins, because handing the run back later would repeat
   * it.
   */
  #mayHideLostStep({
    after,
    assumedInside,
    inside = assumedInside,
    latest,
    name,
  }: OpenStep): boolean {
    const { interruptedAt } = this.#history
    if (inside !== undefined || (latest?.place ?? after) > interruptedAt) return false
    return !latest || this.#inner.hasUnreachedIn(name)
  }

  /** Warns if a step stands where the run has another one, which is how a renamed step looks. */
  warnOfReplacedStep(hasEnded: boolean): void {
    if (this.#inserted.size === 0) return
    for (const placed of this.unreached.all()) {
      const { after, kind, name } = placed.record
      const inserted = this.#inserted.get(after)
      const isSkipped = hasEnded || !this.unreached.isAhead(placed)
      if (inserted === undefined || !isSkipped || kind === 'sleep' || kind === 'wait') continue
      this.#deps.adviseOnce('replaced step', {
        run: this.#store.message.messageId,
        step: inserted,
        stored: name,
      })
    }
  }

  /** @param repeated A step that is open at a place where a delivery was interrupted. */
  #misfitFor(
    change: string,
    note: PlacedRecord,
    repeated: OpenStep | undefined,
  ): Misfit | undefined {
    const isForeign = this.isForeign(change)
    const missed = this.unreached
      .all()
      .filter(({ place, record }) =>
        isForeign ? place > note.place : record.unasked?.includes(change),
      )
    const [first] = missed
    if (first !== undefined) {
      // The new side of a change may be no more than a step that the old code passes. Elsewhere, a
      // step that has been passed is more likely one that a deploy has added or removed.
      const isOnNewSide = isForeign && this.#history.answers.get(change) === true
      const isLacking = isOnNewSide || missed.some((one) => this.unreached.isAhead(one))
      const reason = problemText('step is missing', first.record.name)
      return { change, reason, kind: isLacking && !this.#isBefore(note) ? 'certain' : 'doubt' }
    }
    if (!isForeign || repeated === undefined) return undefined
    const reason = problemText('worker was interrupted', repeated.name)
    return { change, reason, kind: 'doubt' }
  }

  /** Whether the function may yet come to the place of a note, as after an inserted step. */
  #isBefore(note: PlacedRecord): boolean {
    return this.unreached
      .all()
      .some(
        (placed) =>
          placed.place < note.place &&
          placed.record.state !== 'waiting' &&
          this.unreached.isAhead(placed),
      )
  }

  /** An interrupted delivery stores nothing of the step that it was in, so it counts as further. */
  #mayHavePassed(seen: number): boolean {
    const { interruptedAt, reached } = this.#history
    return seen <= Math.max(reached, interruptedAt) || this.nextStored !== undefined
  }

  isForeign(change: string): boolean {
    return !this.answers.has(change) && !this.#deps.knownChanges.has(change)
  }
}

/**
 * The stored steps that the function has not asked for in this execution. After a deploy, they tell
 * a step that was inserted before the place where the run had stopped from one that comes after it.
 */
class UnreachedSteps {
  /** The latest records of the steps that the function may still come to, by name. */
  readonly #ahead = new Map<string, PlacedRecord>()
  readonly #passed = new Map<string, PlacedRecord>()
  /** Steps that had begun before this place have been passed, so this code lacks them. */
  #passedPlace = 0

  /** The name of a stored step that the function may still come to. */
  get next(): string | undefined {
    for (const [name, placed] of this.#ahead) {
      if (this.isAhead(placed)) return name
      this.#ahead.delete(name)
      this.#passed.set(name, placed)
    }
    return undefined
  }

  get size(): number {
    return this.#ahead.size + this.#passed.size
  }

  all(): PlacedRecord[] {
    return [...this.#passed.values(), ...this.#ahead.values()]
  }

  isAhead({ record }: PlacedRecord): boolean {
    return record.after >= this.#passedPlace
  }

  add(placed: PlacedRecord): void {
    this.#passed.delete(placed.record.name)
    this.#ahead.set(placed.record.name, placed)
  }

  drop(name: string): void {
    this.#ahead.delete(name)
    this.#passed.delete(name)
  }

  reach({
    after,
    assumed_inside,
    inside = assumed_inside,
    is_inserted: isInserted,
    name,
  }: StepRecord): void {
    this.drop(name)
    if (isInserted !== true && inside === undefined)
      this.#passedPlace = Math.max(this.#passedPlace, after)
  }
}
