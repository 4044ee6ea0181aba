/**
 * Decides whether an item is sent at once or batched with the other items of the same event loop
 * turn. A sender of single items must not be delayed, so the first item of a turn is sent at once
 * unless the previous turn had several. The end of a turn is detected with a microtask, so turns
 * are the same in a simulation as on real sockets.
 */
export class TurnCounter {
  readonly #onEnd: () => void
  #count = 0
  #hadSeveral = false

  /** @param onEnd Called at the end of each turn in which an item was added. */
  constructor(onEnd: () => void) {
    this.#onEnd = onEnd
  }

  /** Counts an item. Returns true if it is probably the only item of this turn. */
  add(): boolean {
    if (++this.#count > 1) return false
    queueMicrotask(this.#end)
    return !this.#hadSeveral
  }

  readonly #end = (): void => {
    this.#hadSeveral = this.#count > 1
    this.#count = 0
    this.#onEnd()
  }
}
