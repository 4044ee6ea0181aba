/**
 * Which functions keep a core busy, by how long their last calls took until they returned or first
 * waited.
 */

/** Below this, handing a call to another process costs a large part of what it saves. */
const HEAVY_MS = 0.25

export class CallCosts {
  readonly #mayMove: (fun: string) => boolean
  /** Only functions of this node whose last call was heavy. */
  readonly #heavy = new Map<string, { lastMs: number; costMs: number }>()

  /** @param mayMove whether any process can run the calls of a function */
  constructor(mayMove: (fun: string) => boolean) {
    this.#mayMove = mayMove
  }

  /** 0: too short to matter. */
  of(fun: string): number {
    return this.#heavy.get(fun)?.costMs ?? 0
  }

  /** It takes two heavy calls in a row: one may have met a garbage collection, or lost its core. */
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
