/**
 * Tracks which functions are CPU-heavy, based on how long their latest calls ran before they
 * returned or first awaited.
 */

/** Below this duration, handing a call to another process costs much of what it saves. */
const HEAVY_MS = 0.25

export class CallCosts {
  readonly #mayMove: (fun: string) => boolean
  /** Holds only the functions of this node whose last call was heavy. */
  readonly #heavy = new Map<string, { lastMs: number; costMs: number }>()

  /** @param mayMove Whether any process can run the calls of a function. */
  constructor(mayMove: (fun: string) => boolean) {
    this.#mayMove = mayMove
  }

  /** Returns the expected CPU time of a call in ms, or 0 if it is too short to matter. */
  of(fun: string): number {
    return this.#heavy.get(fun)?.costMs ?? 0
  }

  /**
   * A function counts as heavy only after two heavy calls in a row, because a single call may have
   * been hit by garbage collection or preempted.
   */
  record(fun: string, tookMs: number): void {
    const known = this.#heavy.get(fun)
    if (tookMs < HEAVY_MS) {
      if (known !== undefined) this.#heavy.delete(fun)
    } else if (known !== undefined) {
      known.costMs = Math.min(known.lastMs, tookMs)
      known.lastMs = tookMs
    } else if (this.#mayMove(fun)) this.#heavy.set(fun, { lastMs: tookMs, costMs: 0 })
  }
}
