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
import type { StepRecord } from '../../wire/browser.ts'
import type { History, PlacedRecord } from './history.ts'
import type { OpenStep, RunDeps } from './open-step.ts'
import { type Asking, PatchAnswers, type Reading } from './patch-answers.ts'
import type { RunStore } from './run-store.ts'
import { UnreachedSteps } from './unreached-steps.ts'

/**
 * If it is only possible that the code does not fit, other workers have this long to take the run.
 * The worker then goes on, because there may be no other code.
 */
const DOUBT_SECONDS = 3
/** The names of changes may be computed, so a worker remembers only this many. */
const KNOWN_CHANGES_MAX = 1_000

export interface Misfit {
  readonly change: string
  /** Why the code does not fit, in words that follow "because". */
  readonly reason: string
  /**
   * A `doubt` holds up the run only for a while. With `reading`, it is only the execution's reading
   * of the open answers that does not fit.
   */
  readonly kind: 'certain' | 'doubt' | 'reading'
}

export class HistoryFit {
  readonly #deps: RunDeps
  readonly #store: RunStore
  readonly #history: History
  readonly answers: PatchAnswers
  readonly #unreached = new UnreachedSteps()
  /** The same for inner steps, by name. They count only when their outer step is tried again. */
  readonly #unreachedInside = new Map<string, PlacedRecord>()
  /** The number of records that `#unreached` knows of. */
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
  }

  /** The name of a stored step that the function may still come to. */
  get nextStored(): string | undefined {
    return this.#unreached.next
  }

  /** While this is true, no step may move unless {@link misfit} has just found nothing. */
  get needsCheck(): boolean {
    const { changes, unasked } = this.#history
    if (this.#isOnTrial || this.answers.unconfirmed.size > 0) return true
    if (unasked.size > 0 && this.#unreached.size > 0) return true
    for (const change of changes.keys()) if (this.#isForeign(change)) return true
    if (this.#history.answers.size === 0) return false
    return [...this.#unreachedInside.values()].some(
      ({ record }) => this.#isOpen(record.inside) && this.#otherSideOf(record) !== undefined,
    )
  }

  /** Takes note of the records that other executions have stored. */
  catchUp(begun: { has(name: string): boolean }): void {
    for (const placed of this.#history.records.slice(this.#readLength)) {
      const { followed_by, inside, name, note, reopened_for } = placed.record
      // Once a reopened wait has its signal, the function may pass by the waits that had followed
      // it.
      if (reopened_for !== undefined) this.#unreached.drop(name)
      else if (inside !== undefined && note === undefined && !begun.has(name))
        this.#unreachedInside.set(name, placed)
      // A replay does not ask for the steps inside a step that has ended.
      if ((note ?? followed_by ?? inside ?? reopened_for) === undefined && !begun.has(name))
        this.#unreached.add(placed)
    }
    this.#readLength = this.#history.length
  }

  /** The function has asked for this step. */
  reach(step: OpenStep): void {
    const stored = this.#history.lastRecord(step.name)
    if (stored !== undefined) this.#unreached.reach(stored)
    this.#unreachedInside.delete(step.name)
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
      .filter(([change, note]) => this.#isForeign(change) && !this.#isBefore(note))
      .map(([change]) => change)
    if (unasked.length === 0) return
    step.unasked = unasked
    step.storesBeginning = true
  }

  /** @param seen The number of records that the function has seen. */
  patched(change: string, seen: number, asking: Omit<Asking, 'mayHavePassed'>): boolean {
    const { knownChanges } = this.#deps
    if (knownChanges.size < KNOWN_CHANGES_MAX) knownChanges.add(change)
    this.#patchedAfter = seen
    return this.answers.answer(change, { ...asking, mayHavePassed: this.#mayHavePassed(seen) })
  }

  /** Call it when {@link misfit} has found nothing, and the run goes on with these answers. */
  confirm(): void {
    this.#isOnTrial = false
    this.answers.confirm()
  }

  /**
   * Returns why the run must be left to another worker. Ask only when the function has received
   * all stored outcomes, because it has then come to all the stored steps that it has.
   */
  misfit(steps: Iterable<OpenStep>): Misfit | undefined {
    if (this.#isOnTrial) return this.#misreading()
    const open = [...steps]
    return this.#misfitInside(open) ?? this.#misfitOfCode(open) ?? this.#misreading()
  }

  /** Finds a new inner step in an attempt that has passed by a stored one of another version. */
  #misfitInside(open: readonly OpenStep[]): Misfit | undefined {
    const { missedInside } = this.#deps
    for (const { record } of this.#unreachedInside.values()) {
      const key = `${this.#store.message.messageId} ${record.name}`
      const isPassed = ({ inside, latest, name }: OpenStep) =>
        name === record.inside ? missedInside.has(key) : !latest && inside === record.inside
      const change = open.some(isPassed) ? this.#otherSideOf(record) : undefined
      if (change === undefined) continue
      if (missedInside.size >= KNOWN_CHANGES_MAX) missedInside.clear()
      missedInside.add(key)
      const reason = `this code has not come to its stored step '${record.name}'`
      return { change, reason, kind: 'certain' }
    }
    return undefined
  }

  /** Returns a change for which either this code or that of the record has asked, but not both. */
  #otherSideOf({ inside, unasked }: StepRecord): string | undefined {
    const history = this.#history
    const applies = (change: string) =>
      history.changes.has(change) || history.note('patch', change)?.record.inside === inside
    return [...history.answers.keys()]
      .filter(applies)
      .find((change) => this.#isForeign(change) !== (unasked?.includes(change) === true))
  }

  #isOpen(step = ''): boolean {
    return (this.#history.latest(step)?.record.state ?? 'waiting') === 'waiting'
  }

  /** Checks the answers that are not noted yet. */
  #misreading(): Misfit | undefined {
    const { reading, unconfirmed } = this.answers
    const [change = ''] = unconfirmed
    const firstPlace = Math.min(
      ...[...unconfirmed].map((one) => this.#history.changes.get(one)?.place ?? 0),
    )
    const isMissing = this.#unreached.all().some(({ place }) => place >= firstPlace)
    // A trial that has changed no answer is the first reading again.
    const isWrong = unconfirmed.size === 0 ? this.#isOnTrial : isMissing && reading.is !== 'final'
    return isWrong
      ? { change, reason: 'its steps may be those of the other side', kind: 'reading' }
      : undefined
  }

  #misfitOfCode(open: readonly OpenStep[]): Misfit | undefined {
    const { changes, handedBackAt } = this.#history
    const repeated = open.find((step) => this.#mayHideLostStep(step))
    const found = [...changes].flatMap(
      ([change, note]) => this.#misfitFor(change, note, repeated) ?? [],
    )
    const [doubt] = found
    const certain = found.find(({ kind }) => kind === 'certain')
    if (certain !== undefined || doubt === undefined || this.#ignoresDoubts) return certain
    if (handedBackAt === undefined || this.#store.now() < handedBackAt + DOUBT_SECONDS) return doubt
    this.#ignoresDoubts = true
    this.#deps.adviseOnce(
      `doubt ${doubt.change}`,
      `run ${this.#store.message.messageId} depends on the change '${doubt.change}', and goes on here although ${doubt.reason}. If this code is on the other side of that change, it may repeat an effect`,
    )
    return undefined
  }

  /**
   * Whether an interrupted worker may have been in another step than this one. For inner steps,
   * that is asked before their outer step begins, because handing the run back later would repeat
   * it.
   */
  #mayHideLostStep({ after, inside, latest, name }: OpenStep): boolean {
    const { interruptedAt } = this.#history
    if (inside !== undefined || (latest?.place ?? after) > interruptedAt) return false
    return (
      !latest || [...this.#unreachedInside.values()].some(({ record }) => record.inside === name)
    )
  }

  /** Warns if a step stands where the run has another one, which is how a renamed step looks. */
  warnOfReplacedStep(hasEnded: boolean): void {
    if (this.#inserted.size === 0) return
    for (const placed of this.#unreached.all()) {
      const { after, kind, name } = placed.record
      const inserted = this.#inserted.get(after)
      const isSkipped = hasEnded || !this.#unreached.isAhead(placed)
      if (inserted === undefined || !isSkipped || kind === 'sleep' || kind === 'wait') continue
      this.#deps.adviseOnce(
        'replaced step',
        `run ${this.#store.message.messageId} has executed step '${inserted}' in place of the stored step '${name}', which may have repeated an effect. Put such a change behind run.patched`,
      )
    }
  }

  /** @param repeated A step that is open at a place where a delivery was interrupted. */
  #misfitFor(
    change: string,
    note: PlacedRecord,
    repeated: OpenStep | undefined,
  ): Misfit | undefined {
    const isForeign = this.#isForeign(change)
    const missed = this.#unreached
      .all()
      .filter(({ place, record }) =>
        isForeign ? place > note.place : record.unasked?.includes(change),
      )
    const [first] = missed
    if (first !== undefined) {
      // The new side of a change may be no more than a step that the old code passes. Elsewhere, a
      // step that has been passed is more likely one that a deploy has added or removed.
      const isOnNewSide = isForeign && this.#history.answers.get(change) === true
      const isLacking = isOnNewSide || missed.some((one) => this.#unreached.isAhead(one))
      const reason = `this code has not come to its stored step '${first.record.name}'`
      return { change, reason, kind: isLacking && !this.#isBefore(note) ? 'certain' : 'doubt' }
    }
    if (!isForeign || repeated === undefined) return undefined
    const reason = `its last worker was interrupted, perhaps in another step than '${repeated.name}'`
    return { change, reason, kind: 'doubt' }
  }

  /** Whether the function may yet come to the place of a note, as after an inserted step. */
  #isBefore(note: PlacedRecord): boolean {
    return this.#unreached
      .all()
      .some(
        (placed) =>
          placed.place < note.place &&
          placed.record.state !== 'waiting' &&
          this.#unreached.isAhead(placed),
      )
  }

  /** An interrupted delivery stores nothing of the step that it was in, so it counts as further. */
  #mayHavePassed(seen: number): boolean {
    const { interruptedAt, reached } = this.#history
    return seen <= Math.max(reached, interruptedAt) || this.nextStored !== undefined
  }

  #isForeign(change: string): boolean {
    return !this.answers.has(change) && !this.#deps.knownChanges.has(change)
  }
}
