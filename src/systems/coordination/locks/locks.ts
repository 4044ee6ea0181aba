/**
 * Locks as the log knows them: who holds each, and who waits in which order. Nothing here reads a
 * clock. The leader counts the time of each holder, and proposes to end what is over.
 */

export interface LockPlace {
  /** Who: one word a program and lock, made by its client. */
  readonly holder: string
  /** For people: which program and node. */
  readonly info: string
  readonly leaseMs: number
  /**
   * Rises with every grant of any lock. Whatever the lock protects can refuse a smaller one than it
   * has seen. 0: it waits.
   */
  readonly token: number
}

export interface Lock {
  readonly name: string
  /** How many may hold it at once. */
  readonly holders: number
  /** Holders first, then those who wait, in order. */
  readonly places: readonly LockPlace[]
}

/**
 * By holder, in the order of asking. Places are granted in this order too, so holders come first.
 */
type Places = Map<string, LockPlace>

interface KeptLock {
  readonly holders: number
  readonly places: Places
}

/** Of one lock. */
const PLACES_MAX = 10_000
/** Of all locks. */
const ALL_PLACES_MAX = 100_000

export class Locks {
  readonly #locks = new Map<string, KeptLock>()
  /** Of all locks. */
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

  placeOf(name: string, holder: string): LockPlace | undefined {
    return this.#locks.get(name)?.places.get(holder)
  }

  /**
   * Grants the lock, or puts its holder at the end of those who wait. Asking again changes nothing.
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
   * @returns undefined: it neither held it nor waited. Otherwise who got the lock by that, if
   *   anybody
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
