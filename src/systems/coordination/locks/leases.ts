/**
 * Leases of locks: how long each holder, and each program that waits for a lock, may be silent
 * before it loses its place.
 *
 * Only the leader measures them, with its monotonic clock. A new leader begins every lease again,
 * so one may last longer than agreed, and never shorter.
 */
import { type DeadlineHandle, DeadlineQueue, type Env } from '../../../base/index.ts'
import type { Lock, LockPlace } from './locks.ts'

interface Lease {
  readonly name: string
  readonly place: LockPlace
  /** It can not be renewed any more. The log will release the place. */
  readonly isExpired: boolean
  deadline: DeadlineHandle<Lease>
}

/** One place of one lock. */
export function placeKey(name: string, holder: string): string {
  return `${name.length} ${name} ${holder}`
}

export class Leases {
  readonly #env: Pick<Env, 'clock' | 'timers'>
  readonly #onExpired: (name: string, holder: string) => void
  readonly #leases = new Map<string, Lease>()
  #deadlines: DeadlineQueue<Lease> | undefined

  /**
   * @param onExpired releases the place. It is called again after another `leaseMs`, until the
   *   place is gone
   */
  constructor(
    env: Pick<Env, 'clock' | 'timers'>,
    onExpired: (name: string, holder: string) => void,
  ) {
    this.#env = env
    this.#onExpired = onExpired
  }

  /**
   * Begins a lease for every place.
   * @param locks none: this member does not lead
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
   * Called when the log has changed a place. A holder that was just granted the lock gets the full
   * time.
   * @param place undefined: it is released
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

  /** @returns false: the lease has expired, or there is none */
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
    // The release may fail to commit, so it is due again after the same time.
    this.#begin(name, place, true)
    this.#onExpired(name, place.holder)
  }
}
