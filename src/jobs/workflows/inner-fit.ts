/**
 * What the stored inner steps of a run say about this worker's code. See history-fit.ts.
 *
 * A replay does not enter a step that has ended, so the code can be held against an inner step only
 * while its outer step is tried again. Only the records of *other code* matter: those that were
 * stored with a call of `patched` that this code lacks, or without one that it has.
 */
import { UNKNOWN_OUTER } from './assumed-outers.ts'
import type { History, PlacedRecord } from './history.ts'
import type { Misfit } from './misfit.ts'
import type { OpenStep, RunDeps } from './open-step.ts'
import type { RunStore } from './run-store.ts'

const MISSED_MAX = 1_000

/** Tells which calls of `patched` this code lacks. */
export interface Changes {
  isForeign(change: string): boolean
}

interface OtherStep extends PlacedRecord {
  readonly change: string
}

export class InnerFit {
  readonly #missed: RunDeps['missedInside']
  readonly #runId: string
  readonly #history: History
  readonly #changes: Changes
  /** The latest records of the inner steps that this execution has not asked for, by name. */
  readonly #unreached = new Map<string, PlacedRecord>()

  constructor({ missedInside }: RunDeps, { history, message }: RunStore, changes: Changes) {
    this.#missed = missedInside
    this.#runId = message.messageId
    this.#history = history
    this.#changes = changes
  }

  add(placed: PlacedRecord): void {
    this.#unreached.set(placed.record.name, placed)
  }

  reach(name: string): void {
    this.#unreached.delete(name)
  }

  hasUnreachedIn(outer: string): boolean {
    return [...this.#unreached.values()].some(({ record }) => record.inside === outer)
  }

  get hasOtherSteps(): boolean {
    return this.#otherSteps().length > 0
  }

  /** Whether the next attempt of a step will show if this code fits. */
  get awaitsAttempt(): boolean {
    return this.#otherSteps().some((step) => this.#isTriedAgain(step))
  }

  /** Finds a new inner step in an attempt that has passed by a stored one of other code. */
  passedStep(open: readonly OpenStep[]): Misfit | undefined {
    for (const { change, record } of this.#otherSteps()) {
      if (record.inside === UNKNOWN_OUTER) continue
      const isForeign = this.#changes.isForeign(change)
      const key = `${this.#runId} ${record.name}`
      const isPassed = ({ assumedInside, inside = assumedInside, latest, name }: OpenStep) =>
        name === record.inside
          ? isForeign && this.#missed.has(key)
          : !latest && inside === record.inside
      if (!open.some(isPassed)) continue
      const reason = `this code has not come to its stored step '${record.name}'`
      if (!isForeign) return { change, reason, kind: 'reading' }
      if (this.#missed.size >= MISSED_MAX) this.#missed.clear()
      this.#missed.add(key)
      return { change, reason, kind: this.#mayYetAsk(change, record.inside) ? 'doubt' : 'certain' }
    }
    return undefined
  }

  /**
   * Finds an inner step of other code that no attempt will come to. It does not count once code
   * like this one has begun a later step, because the side has then been chosen.
   */
  hiddenStep(): Misfit | undefined {
    // A change that was asked for only inside a step says nothing about the code after that step.
    const hidden = this.#otherSteps().findLast(
      (step) => this.#history.changes.has(step.change) && !this.#isTriedAgain(step),
    )
    if (hidden === undefined) return undefined
    const { change, place, record } = hidden
    const isChosen = this.#history
      .steps()
      .some(({ after, unasked }) => after > place && !this.#isOfOtherCode(change, unasked))
    const reason = `it cannot tell on which side the inner step '${record.name}' was stored`
    return isChosen ? undefined : { change, reason, kind: 'blind' }
  }

  #otherSteps(): OtherStep[] {
    const { answers, unasked } = this.#history
    if (this.#unreached.size === 0) return []
    const changes = [...answers.keys()].filter(
      (change) => unasked.has(change) || this.#changes.isForeign(change),
    )
    return changes.flatMap((change) => {
      const note = this.#noteOf(change)
      return [...this.#unreached.values()]
        .filter(({ place }) => note !== undefined && place > note.place)
        .filter(({ record }) => (note?.record.inside ?? record.inside) === record.inside)
        .filter(({ record }) => this.#isOfOtherCode(change, record.unasked))
        .map((placed) => ({ ...placed, change }))
    })
  }

  /** A note from inside a step binds only the inner steps of that step. */
  #noteOf(change: string): PlacedRecord | undefined {
    return this.#history.changes.get(change) ?? this.#history.note('patch', change)
  }

  #isOfOtherCode(change: string, unasked: readonly string[] | undefined): boolean {
    return this.#changes.isForeign(change) !== (unasked?.includes(change) === true)
  }

  #isTriedAgain({ record }: PlacedRecord): boolean {
    const history = this.#history
    if (history.cancelRequest !== undefined || record.inside === UNKNOWN_OUTER) return false
    return (history.latest(record.inside ?? '')?.record.state ?? 'waiting') === 'waiting'
  }

  /** Whether the attempt may still be on its way to the call. Each one may have its own steps. */
  #mayYetAsk(change: string, outer: string | undefined): boolean {
    const asked = this.#noteOf(change)?.place ?? 0
    return [...this.#unreached.values()].some(
      ({ place, record }) => record.inside === outer && place < asked,
    )
  }
}
