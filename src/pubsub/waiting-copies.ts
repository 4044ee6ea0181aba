/**
 * Copies that wait while a link to their node is made: the first message to such a node costs a
 * dial, the following ones find the link.
 *
 * There is one promise per node, not per message. Copies beyond the limit go another way at once.
 */

/** How many copies may wait, for one node and for all. */
const PER_NODE_MAX = 256
const TOTAL_MAX = 4_096

export class WaitingCopies<C> {
  /** Makes a link to a node; false: not possible now. Never rejects. */
  readonly #connect: (nodeId: string) => Promise<boolean>
  /** Receives the copies in the order they came. */
  readonly #release: (nodeId: string, copies: readonly C[], isLinked: boolean) => void
  readonly #waiting = new Map<string, C[]>()
  #size = 0

  constructor(
    connect: (nodeId: string) => Promise<boolean>,
    release: (nodeId: string, copies: readonly C[], isLinked: boolean) => void,
  ) {
    this.#connect = connect
    this.#release = release
  }

  /** Whether copies for the node wait: then later ones must wait too, to keep the order. */
  has(nodeId: string): boolean {
    return this.#waiting.has(nodeId)
  }

  hasRoom(nodeId: string): boolean {
    return this.#size < TOTAL_MAX && (this.#waiting.get(nodeId)?.length ?? 0) < PER_NODE_MAX
  }

  /** Only if {@link hasRoom}. */
  add(nodeId: string, copy: C): void {
    this.#size++
    const started = this.#waiting.get(nodeId)
    if (started !== undefined) {
      started.push(copy)
      return
    }
    const copies = [copy]
    this.#waiting.set(nodeId, copies)
    void this.#connect(nodeId).then((isLinked) => {
      this.#waiting.delete(nodeId)
      this.#size -= copies.length
      this.#release(nodeId, copies, isLinked)
    })
  }

  get size(): number {
    return this.#size
  }
}
