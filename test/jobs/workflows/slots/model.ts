/** A plain model of `maxOpenPerKey` and `replaceKey`. */

export type Phase = 'held' | 'begun' | 'cleaning' | 'completed' | 'failed' | 'cancelled' | 'removed'

export interface Start {
  readonly fairKey: string | undefined
  readonly replaceKey: string | undefined
  readonly user: string | undefined
  /** A delay is longer than any test. */
  readonly delaySeconds: number | undefined
}

export interface ModelRun {
  readonly id: string
  readonly start: Start
  /** Whether a limit or a replace key applied at its start. The others go first after a retry. */
  readonly wasHeld: boolean
  phase: Phase
  hasSteps: boolean
}

export const isOpen = (run: ModelRun) => run.phase === 'held' || hasSlot(run)
const hasSlot = ({ phase }: ModelRun) => phase === 'begun' || phase === 'cleaning'

export class SlotModel {
  /** The earliest start comes first. */
  readonly runs: ModelRun[] = []
  limit: number | null = null

  cancel(run: ModelRun): void {
    run.phase = run.hasSteps ? 'cleaning' : 'cancelled'
  }

  /** Draws the consequences of a change. */
  advance(): void {
    for (const run of this.runs.filter(isOpen))
      if (this.#rivalsOf(run).at(-1) !== run) this.cancel(run)
    for (const run of this.runs.toSorted((a, b) => Number(a.wasHeld) - Number(b.wasHeld))) {
      const { delaySeconds, fairKey } = run.start
      if (run.phase !== 'held' || delaySeconds || this.#rivalsOf(run).length > 1) continue
      const taken = this.runs.filter((one) => hasSlot(one) && one.start.fairKey === fairKey)
      if (fairKey !== undefined && this.limit !== null && taken.length >= this.limit) continue
      run.phase = 'begun'
      run.hasSteps = true
    }
  }

  /** The list includes the run itself. */
  #rivalsOf(run: ModelRun): ModelRun[] {
    const { replaceKey, user } = run.start
    if (replaceKey === undefined) return [run]
    return this.runs.filter(
      (one) => isOpen(one) && one.start.replaceKey === replaceKey && one.start.user === user,
    )
  }
}
