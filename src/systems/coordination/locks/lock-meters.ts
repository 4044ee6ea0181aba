/** Records how long locks are waited for and held. Only the leader sees all of that. */
import type { Clock } from '../../../base/index.ts'
import type { WorkSeries, WorkTable } from '../../../telemetry/index.ts'
import type { WorkLabels } from '../../../wire/index.ts'
import { placeKey } from './leases.ts'
import type { Locks } from './locks.ts'

interface MeasuredPlace {
  readonly labels: WorkLabels
  /** When the lock was requested, or when it was granted, in monotonic milliseconds. */
  sinceMs: number
  isHeld: boolean
  hasExpired: boolean
}

export class LockMeters {
  readonly #clock: Clock
  readonly #work: WorkTable
  readonly #acquire: WorkSeries
  readonly #hold: WorkSeries
  /** The places that were requested from this leader. Those of earlier leaders are not measured. */
  readonly #places = new Map<string, MeasuredPlace>()

  constructor(clock: Clock, work: WorkTable) {
    this.#clock = clock
    this.#work = work
    this.#acquire = work.series('lock', { operation: 'acquire', entry: undefined })
    this.#hold = work.series('lock', { operation: 'hold', entry: undefined })
  }

  /** @param origin The text of the requester's origin, if it is known. */
  requested(name: string, holder: string, origin = ''): void {
    const labels = this.#work.origins.read(origin)
    const place = { labels, sinceMs: this.#clock.monotonic(), isHeld: false, hasExpired: false }
    this.#places.set(placeKey(name, holder), place)
  }

  /** Called when a request did not get a place. */
  forget(name: string, holder: string): void {
    this.#places.delete(placeKey(name, holder))
  }

  failed(name: string, origin: string | undefined, error: string): void {
    this.#acquire.meter(name, this.#work.origins.read(origin ?? '')).failed(error)
  }

  expired(name: string, holder: string): void {
    const place = this.#places.get(placeKey(name, holder))
    if (place !== undefined) place.hasExpired = true
  }

  /** Called after a log entry has changed a place. */
  changed(name: string, holder: string, locks: Locks): void {
    const place = this.#places.get(placeKey(name, holder))
    const token = locks.placeOf(name, holder)?.token
    if (place === undefined || token === 0 || (token !== undefined && place.isHeld)) return
    const nowMs = this.#clock.monotonic()
    const ms = nowMs - place.sinceMs
    const meter = (place.isHeld ? this.#hold : this.#acquire).meter(name, place.labels)
    if (token !== undefined) {
      meter.waited(ms)
      meter.count()
      place.isHeld = true
      place.sinceMs = nowMs
      return
    }
    this.forget(name, holder)
    if (!place.isHeld) {
      const info = locks.holderOf(name)?.info
      meter.lost(
        place.hasExpired ? 'abandoned' : 'refused',
        1,
        `the lock was held${info ? ` by ${info}` : ''}`,
      )
    } else if (place.hasExpired)
      meter.failed('the lease ended, because its holder did not renew it', ms)
    else meter.done(ms)
  }

  clear(): void {
    this.#places.clear()
  }
}
