/** The open steps of an execution, sorted by what each of them needs next. */
import { heapPop, heapPush } from '../../core/base/index.ts'
import type { PlacedRecord } from './history.ts'
import { NEVER, type OpenStep, type StepMove } from './open-step.ts'

type MoveTo<To> = Extract<StepMove, { readonly to: To }>

export interface Outcome extends PlacedRecord {
  readonly step: OpenStep
  /** Whether the function must not see the outcome before it is stored. */
  readonly awaitsStorage: boolean
}

interface Due {
  readonly step: OpenStep
  readonly at: number
  readonly signal: number
  /** The number of steps that had begun before this one. It breaks a tie. */
  readonly order: number
}

export interface PlannedAct {
  readonly move: MoveTo<'act'>
  /** The act begins when this many records are stored. */
  readonly storedLength: number
}

export class Agenda {
  /** Each open step, with its position among all that have begun. */
  readonly #orders = new Map<OpenStep, number>()
  /** The steps whose next move is not known. */
  readonly unreviewed = new Set<OpenStep>()
  readonly planned = new Map<OpenStep, PlannedAct>()
  readonly acting = new Set<OpenStep>()
  readonly #paused = new Map<OpenStep, MoveTo<'pause'>>()
  /** A heap. An entry counts only while `#dueOf` has it too. */
  readonly #due: Due[] = []
  readonly #dueOf = new Map<OpenStep, Due>()
  /** A heap of the outcomes that the function has not received. */
  readonly #outcomes: Outcome[] = []
  readonly #ended = new Set<OpenStep>()
  /** The number of steps that have begun. */
  begun = 0

  get size(): number {
    return this.#orders.size
  }

  get steps(): Iterable<OpenStep> {
    return this.#orders.keys()
  }

  has(step: OpenStep): boolean {
    return this.#orders.has(step)
  }

  get nextOutcome(): Outcome | undefined {
    return this.#outcomes[0]
  }

  add(step: OpenStep): void {
    this.#orders.set(step, this.begun++)
    this.review(step)
  }

  remove(step: OpenStep): void {
    this.#orders.delete(step)
  }

  /** Forgets the step's next move. If its last record is in the history, that is its outcome. */
  review(step: OpenStep, awaitsStorage = false): void {
    if (!this.#orders.has(step) || this.acting.has(step) || this.#ended.has(step)) return
    this.planned.delete(step)
    this.#paused.delete(step)
    this.#dueOf.delete(step)
    this.unreviewed.delete(step)
    const { latest } = step
    if (latest === undefined || latest.record.state === 'waiting') this.unreviewed.add(step)
    else {
      this.#ended.add(step)
      heapPush(this.#outcomes, { ...latest, step, awaitsStorage }, isStoredBefore)
    }
  }

  reviewAll(): void {
    for (const step of this.#orders.keys()) this.review(step)
  }

  /** A read may have brought what these steps wait for. */
  reviewPaused(): void {
    for (const step of this.#paused.keys()) this.review(step)
  }

  takeOutcome(): Outcome {
    const outcome = heapPop(this.#outcomes, isStoredBefore) as Outcome
    this.#ended.delete(outcome.step)
    return outcome
  }

  pause(step: OpenStep, move: MoveTo<'pause'>): void {
    this.#paused.set(step, move)
  }

  get pausedSteps(): Iterable<OpenStep> {
    return this.#paused.keys()
  }

  /** When the next read is due. */
  get pausedUntil(): number {
    let until = NEVER
    for (const move of this.#paused.values()) until = Math.min(until, move.until)
    return until
  }

  addDue(step: OpenStep, { at, signal = NEVER }: MoveTo<'decide'>): void {
    const due = { step, at, signal, order: this.#orders.get(step) as number }
    this.#dueOf.set(step, due)
    heapPush(this.#due, due, isDueBefore)
  }

  /** The step that {@link takeDue} would return. */
  get nextDue(): OpenStep | undefined {
    for (let [due] = this.#due; due !== undefined; [due] = this.#due) {
      if (this.#dueOf.get(due.step) === due) return due.step
      heapPop(this.#due, isDueBefore)
    }
    return undefined
  }

  /** Takes the step whose signal or deadline came first. */
  takeDue(): Due | undefined {
    const step = this.nextDue
    if (step === undefined) return undefined
    this.#dueOf.delete(step)
    return heapPop(this.#due, isDueBefore)
  }
}

function isStoredBefore(a: Outcome, b: Outcome): boolean {
  return a.place < b.place
}

function isDueBefore(a: Due, b: Due): boolean {
  if (a.at !== b.at) return a.at < b.at
  return a.signal === b.signal ? a.order < b.order : a.signal < b.signal
}
