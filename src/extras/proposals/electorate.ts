/**
 * Counts the nodes of which a proposal needs a share. A node that has become unreachable still
 * counts, because each side of a network partition would otherwise have a majority of its own.
 */
import type { Clock } from '../../core/base/index.ts'

/** Crashed nodes that return under other addresses must not rule out a majority for ever. */
export const REMEMBERED_MS = 86_400_000

export class Electorate {
  readonly #clock: Clock
  readonly #hasResigned: (nodeId: string) => boolean
  #present: ReadonlySet<string> = new Set()
  /** When each former voter was first missed, in monotonic milliseconds. */
  readonly #missedMs = new Map<string, number>()
  /** Whether this node has seen another voter since its start. */
  hasMetOthers = false

  /** @param hasResigned Whether a node that is no voter has left, or is reachable. */
  constructor(clock: Clock, hasResigned: (nodeId: string) => boolean) {
    this.#clock = clock
    this.#hasResigned = hasResigned
  }

  /** Returns the number of nodes. Call it whenever those that can vote may have changed. */
  count(voters: ReadonlySet<string>): number {
    const nowMs = this.#clock.monotonic()
    for (const id of this.#present.difference(voters)) this.#missedMs.set(id, nowMs)
    this.#present = voters
    this.hasMetOthers ||= voters.size > 1
    for (const [id, missedMs] of this.#missedMs)
      if (voters.has(id) || this.#hasResigned(id) || nowMs - missedMs > REMEMBERED_MS)
        this.#missedMs.delete(id)
    return voters.size + this.#missedMs.size
  }
}
