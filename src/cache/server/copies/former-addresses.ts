/**
 * The addresses that a node had before with the same storage. A stored entry names its writer by
 * address, so without them a node that has moved would take its own entries for stale copies.
 */
import type { Clock } from '../../../core/base/index.ts'
import type { NodeStorage } from '../../../core/storage/index.ts'

/** An address, and when the node left it in Unix seconds. Null for the latest one. */
type Stay = readonly [nodeId: string, until: number | null]

const KEY = ['cache.addresses', 'stays'] as const
const STAYS_MAX = 100

export class FormerAddresses {
  readonly #clock: Clock
  #stays: readonly Stay[] = []

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Reads the earlier addresses, and adds the present one. A failure only causes cache misses. */
  async arrive(keys: NodeStorage['keys'], nodeId: string): Promise<void> {
    try {
      const now = this.#clock.wall()
      const stays = JSON.parse((await keys.get(...KEY, now * 1000)) ?? '[]') as readonly Stay[]
      const others = stays.filter(([id]) => id !== nodeId).slice(-STAYS_MAX)
      this.#stays = others.map(([id, until]) => [id, until ?? now])
      if (stays.at(-1)?.[0] === nodeId) return
      await keys.put(...KEY, JSON.stringify([...this.#stays, [nodeId, null]]), null)
    } catch {}
  }

  /**
   * Whether this node wrote an entry under an earlier address. Another node may have that address
   * now, so only entries from before the move count.
   * @param receivedMs when the entry came here, on the monotonic clock
   */
  wrote(writer: string, receivedMs: number): boolean {
    const until = this.#stays.find(([id]) => id === writer)?.[1] ?? undefined
    if (until === undefined) return false
    return this.#clock.wall() - (this.#clock.monotonic() - receivedMs) / 1000 <= until
  }
}
