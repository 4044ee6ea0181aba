/** Keeps the order of the calls that wait while a node asks the database for their queue. */

interface Waiting extends PromiseWithResolvers<void> {
  isOver: boolean
}

export class PendingQueueLookups {
  readonly #lines = new Map<string, Waiting[]>()
  readonly #isOpen: (name: string) => boolean

  constructor(isOpen: (name: string) => boolean) {
    this.#isOpen = isOpen
  }

  /** Resolves after the calls that are waiting now. It is undefined if there are none. */
  behindOthers(name: string): Promise<void> | undefined {
    return this.#lines.get(name)?.at(-1)?.promise
  }

  /** Resolves after the lookup, or once an earlier one has found the queue. Never rejects. */
  waitFor(name: string, lookup: Promise<unknown>): Promise<void> {
    const waiting = { ...Promise.withResolvers<void>(), isOver: false }
    const line = this.#lines.get(name) ?? []
    line.push(waiting)
    this.#lines.set(name, line)
    const end = (): void => {
      waiting.isOver = true
      this.#release(name)
    }
    lookup.then(end, end)
    return waiting.promise
  }

  /** All calls of an open queue go on together, or one that asks again would lose its place. */
  #release(name: string): void {
    const line = this.#lines.get(name) ?? []
    const open = this.#isOpen(name) ? -1 : line.findIndex(({ isOver }) => !isOver)
    for (const { resolve } of line.splice(0, open < 0 ? line.length : open)) resolve()
    if (line.length === 0) this.#lines.delete(name)
  }
}
