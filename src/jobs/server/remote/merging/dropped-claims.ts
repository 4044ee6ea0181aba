/**
 * Remembers the claims of the queues that this storage no longer has. Another node can have such a
 * claim only if its disk is a copy of this one.
 */
import type { NodeStorage } from '../../../../core/storage/index.ts'

/** The storage namespace, keyed by claim. Each value is a number that orders the claims by age. */
const DROPPED = 'queue.dropped_claims'
const CLAIMS_MAX = 10_000

export class DroppedClaims {
  /** The claim that was dropped first comes first, and is forgotten first. */
  readonly #claims = new Set<string>()
  #keys: NodeStorage['keys'] | undefined
  #count = 0

  async open(keys: NodeStorage['keys']): Promise<void> {
    this.#keys = keys
    const stored = await keys.list(DROPPED, '', 0).catch(() => [])
    for (const { key, value } of stored.toSorted((a, b) => Number(a.value) - Number(b.value))) {
      this.#claims.add(key)
      this.#count = Number(value) || this.#count
    }
  }

  has(claim: string | undefined): boolean {
    return claim !== undefined && this.#claims.has(claim)
  }

  /** A failed write is ignored, because a full disk must not keep a queue from being deleted. */
  add(claim: string): void {
    if (this.#keys === undefined) return
    this.#claims.add(claim)
    this.#keys.put(DROPPED, claim, String(++this.#count), null).catch(() => {})
    for (const oldest of this.#claims) {
      if (this.#claims.size <= CLAIMS_MAX) break
      this.#claims.delete(oldest)
      this.#keys.remove(DROPPED, oldest).catch(() => {})
    }
  }
}
