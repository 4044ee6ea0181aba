/**
 * The leases of locks. A lease is how long a holder, or an application waiting for a lock, may go
 * without renewing before it loses its place.
 *
 * Only the leader measures leases, using its monotonic clock. A new leader restarts every lease, so
 * a lease may last longer than requested but never shorter.
 */
import { type DeadlineHandle, DeadlineQueue, type Env } from '../../../core/base/index.ts'
import type { Lock, LockPlace } from './locks.ts'

interface Lease {
  readonly name: string
  readonly place: LockPlace
  /**
   * Whether the lease has expired. It can then no longer be renewed, and a log entry will release
   * the place.
   */
  readonly isExpired: boolean
  deadline: DeadlineHandle<Lease>
}

/** Returns a unique key for one holder's place in one lock. */
export function placeKey(name: string, holder: string): string {
  return `${name.length} ${name} ${holder}`
}

export class Leases {
  readonly #env: Pick<Env, 'clock' | 'timers'>
  readonly #onExpired: (name: string, holder: string) => void
  readonly #leases = new Map<string, Lease>()
  #deadlines: DeadlineQueue<Lease> | undefined

  /**
   * @param onExpired Releases the place. It is called again every `leaseMs` until the place has
   *   been released.
   */
  constructor(
    env: Pick<Env, 'clock' | 'timers'>,
    onExpired: (name: string, holder: string) => void,
  ) {
    this.#env = env
    this.#onExpired = onExpired
  }

  /**
   * Starts a new lease for every place.
   * @param locks All locks, or an empty list if this member is not the leader.
   */
  restart(locks: Iterable<Lock>): void {
    this.#deadlines?.close()
    this.#leases.clear()
    this.#deadlines = new DeadlineQueue<Lease>({
      ...this.#env,
      onExpire: (lease) => this.#expire(lease),
    })
    for (const { name, places } of locks) for (const place of places) this.#begin(name, place)
  }

  /**
   * Called when a log entry has changed a place. A holder that has just been granted the lock gets
   * a full lease.
   * @param place The new state of the place, or undefined if it was released.
   */
  update(name: string, holder: string, place: LockPlace | undefined): void {
    const known = this.#leases.get(placeKey(name, holder))
    if (place !== undefined) {
      // An expired lease stays expired, even if the lock is granted to its holder before the
      // release is committed.
      if (known?.place.token !== place.token) this.#begin(name, place, known?.isExpired)
    } else if (known !== undefined) {
      this.#deadlines?.remove(known.deadline)
      this.#leases.delete(placeKey(name, holder))
    }
  }

  /**
   * Restarts a lease.
   * @returns False if the lease has expired or does not exist.
   */
  renew(name: string, holder: string): boolean {
    const lease = this.#leases.get(placeKey(name, holder))
    if (lease === undefined || lease.isExpired) return false
    this.#begin(name, lease.place)
    return true
  }

  #begin(name: string, place: LockPlace, isExpired = false): void {
    const key = placeKey(name, place.holder)
    const before = this.#leases.get(key)
    if (before !== undefined) this.#deadlines?.remove(before.deadline)
    const lease = { name, place, isExpired } as Lease
    const deadlines = this.#deadlines as DeadlineQueue<Lease>
    lease.deadline = deadlines.add(lease, this.#env.clock.monotonic() + place.leaseMs)
    this.#leases.set(key, lease)
  }

  #expire({ name, place }: Lease): void {
    // The release may fail to commit, so schedule another attempt after the same time.
    this.#begin(name, place, true)
    this.#onExpired(name, place.holder)
  }
}
