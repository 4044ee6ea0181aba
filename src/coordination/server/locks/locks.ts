/**
 * The replicated state of locks: who holds each lock, and who is waiting in which order. Nothing
 * here reads a clock. The leader measures each lease and proposes a release when it expires.
 */

export interface LockPlace {
  /**
   * The holder's id, a single word that the client generates for each combination of application
   * and lock.
   */
  readonly holder: string
  /** A human-readable description of the application and its node. */
  readonly info: string
  readonly leaseMs: number
  /**
   * The fencing token, or 0 while the holder is still waiting. It increases with every grant of any
   * lock, so the protected resource can reject a token lower than one it has already seen.
   */
  readonly token: number
}

export interface Lock {
  readonly name: string
  /** How many holders may hold the lock at the same time. */
  readonly holders: number
  /** The current holders, followed by the waiters in order. */
  readonly places: readonly LockPlace[]
}

/**
 * The places by holder, in order of request. The lock is granted in the same order, so current
 * holders come first.
 */
type Places = Map<string, LockPlace>

interface KeptLock {
  readonly holders: number
  readonly places: Places
}

/** The maximum number of holders and waiters for one lock. */
const PLACES_MAX = 10_000
/** The maximum number of holders and waiters across all locks. */
const ALL_PLACES_MAX = 100_000

export class Locks {
  readonly #locks = new Map<string, KeptLock>()
  /** The current number of places across all locks. */
  #count = 0

  constructor(locks: readonly Lock[] = []) {
    for (const { holders, name, places } of locks) {
      this.#locks.set(name, {
        holders,
        places: new Map(places.map((place) => [place.holder, place])),
      })
      this.#count += places.length
    }
  }

  all(): readonly Lock[] {
    return [...this.#locks.keys()].map((name) => this.get(name) as Lock)
  }

  get(name: string): Lock | undefined {
    const lock = this.#locks.get(name)
    return lock && { name, holders: lock.holders, places: [...lock.places.values()] }
  }

  /** Returns the holder that has had a lock longest. */
  holderOf(name: string): LockPlace | undefined {
    return this.#locks.get(name)?.places.values().next().value
  }

  placeOf(name: string, holder: string): LockPlace | undefined {
    return this.#locks.get(name)?.places.get(holder)
  }

  /**
   * Grants the lock, or adds the requester to the end of the queue. A repeated request changes
   * nothing.
   */
  acquire(
    name: string,
    holders: number,
    asked: Omit<LockPlace, 'token'>,
    revision: number,
  ): LockPlace | 'full' {
    const known = this.placeOf(name, asked.holder)
    if (known !== undefined) return known
    const lock: KeptLock = this.#locks.get(name) ?? { holders, places: new Map() }
    if (lock.places.size >= PLACES_MAX || this.#count >= ALL_PLACES_MAX) return 'full'
    const place: LockPlace = { ...asked, token: lock.places.size < lock.holders ? revision : 0 }
    lock.places.set(asked.holder, place)
    this.#locks.set(name, lock)
    this.#count++
    return place
  }

  /**
   * Releases a lock, or gives up a place in its queue.
   * @returns Undefined if the holder neither held the lock nor was waiting. Otherwise `next` names
   *   the waiter that was granted the lock as a result, if any.
   */
  release(name: string, holder: string, revision: number): { readonly next?: string } | undefined {
    const lock = this.#locks.get(name)
    const place = lock?.places.get(holder)
    if (lock === undefined || place === undefined) return undefined
    lock.places.delete(holder)
    this.#count--
    if (lock.places.size === 0) this.#locks.delete(name)
    if (place.token === 0) return {}
    for (const next of lock.places.values()) {
      if (next.token > 0) continue
      lock.places.set(next.holder, { ...next, token: revision })
      return { next: next.holder }
    }
    return {}
  }
}
