/**
 * Remembers the claims of the queues that this storage no longer has. Another node can have such a
 * claim only if its disk is a copy of this one.
 */
import type { NodeStorage } from '../../../../core/storage/index.ts'

/** The storage namespace, keyed by claim. Each value is the time of the drop in Unix ms. */
const DROPPED = 'queue.dropped_claims'
const CLAIMS_MAX = 10_000

export class DroppedClaims {
  /** The claim that was dropped first comes first, and is forgotten first. */
  readonly #claims = new Map<string, number>()
  #keys: NodeStorage['keys'] | undefined

  async open(keys: NodeStorage['keys']): Promise<void> {
    this.#keys = keys
    const stored = await keys.list(DROPPED, '', 0).catch(() => [])
    for (const { key, value } of stored.toSorted((a, b) => Number(a.value) - Number(b.value)))
      this.#claims.set(key, Number(value) || 0)
  }

  /** Returns when the claim was dropped, in Unix milliseconds, if it was. */
  droppedMs(claim: string | undefined): number | undefined {
    return claim === undefined ? undefined : this.#claims.get(claim)
  }

  /** A failed write is ignored, because a full disk must not keep a queue from being deleted. */
  add(claim: string, nowMs: number): void {
    if (this.#keys === undefined) return
    this.#claims.set(claim, nowMs)
    this.#keys.put(DROPPED, claim, String(nowMs), null).catch(() => {})
    for (const oldest of this.#claims.keys()) {
      if (this.#claims.size <= CLAIMS_MAX) break
      this.#claims.delete(oldest)
      this.#keys.remove(DROPPED, oldest).catch(() => {})
    }
  }
}
