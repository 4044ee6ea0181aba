/**
 * Decides whether an item waits for the others of its turn of the event loop. A sender of single
 * items must not wait: the first item of a turn is sent at once, unless the previous turn had
 * several. A turn ends with its microtasks, so it is the same in a simulation as on sockets.
 */
export class TurnCounter {
  readonly #onEnd: () => void
  #count = 0
  #hadSeveral = false

  /** @param onEnd called at the end of each turn that had an item */
  constructor(onEnd: () => void) {
    this.#onEnd = onEnd
  }

  /** Counts an item. True: it is likely the only one of its turn. */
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
