/**
 * Measures the locks that are requested through this node. No node sees all requests, so a lock
 * that is released through another node, or never, is dropped without a measurement.
 */
import type { Clock } from '../../../core/base/index.ts'
import type { LeasePlace, LeaseRequest, PostgresStorage } from '../../../core/storage/index.ts'
import type { WorkTable } from '../../../core/telemetry/index.ts'
import { errorLine, LOCK_HOLDER_TEXT } from '../../../core/wire/index.ts'
import { placeKey } from '../locks/leases.ts'
import { LockMeters } from '../locks/lock-meters.ts'
import type { LockPlace } from '../locks/locks.ts'

type Request = LeaseRequest & { readonly origin?: string | undefined }

const HOLDERS_MAX = 200

export class LeaseMeters {
  readonly #clock: Clock
  readonly #meters: LockMeters
  readonly #ownOrigin: () => string | undefined
  /** The requests being measured, with the time of their holders' last message. */
  readonly #places = new Map<string, { readonly request: Request; seenMs: number }>()

  constructor(clock: Clock, work: WorkTable, ownOrigin: () => string | undefined) {
    this.#clock = clock
    this.#meters = new LockMeters(clock, work)
    this.#ownOrigin = ownOrigin
  }

  requested(request: Request): void {
    const { holder, name, origin = this.#ownOrigin() } = request
    const key = placeKey(name, holder)
    if (!this.#places.has(key)) this.#meters.requested(name, holder, origin)
    this.#places.set(key, { request, seenMs: this.#clock.monotonic() })
  }

  granted(request: Request, token: number): void {
    this.#changed(request, { ...request, token })
  }

  failed(request: Request, error: unknown): void {
    this.#meters.failed(request.name, request.origin ?? this.#ownOrigin(), errorLine(error))
    this.#forget(request)
  }

  renewed(place: LeasePlace, isHeld: boolean): void {
    const known = this.#places.get(placeKey(place.name, place.holder))
    if (!isHeld) this.released(place, false)
    else if (known !== undefined) known.seenMs = this.#clock.monotonic()
  }

  released(place: LeasePlace, wasHeld: boolean): void {
    if (!wasHeld) this.#meters.expired(place.name, place.holder)
    this.#changed(place, undefined)
    this.#forget(place)
  }

  /** Drops the places whose holders have been silent here for two leases. */
  prune(): void {
    const nowMs = this.#clock.monotonic()
    for (const { request, seenMs } of this.#places.values())
      if (nowMs - seenMs > 2 * request.leaseMs) this.#forget(request)
  }

  /** Asks the database who holds the locks for which requests wait here. Never rejects. */
  async findHolders(leases: PostgresStorage['leases']): Promise<void> {
    const names = this.#meters.awaitedLocks().slice(0, HOLDERS_MAX)
    const rows = names.length === 0 ? [] : await leases.holdersOf(names).catch(() => [])
    this.#meters.otherHolders = new Map(
      rows.map(({ info, name }) => [name, LOCK_HOLDER_TEXT.read(info)?.program ?? info]),
    )
  }

  #changed({ holder, name }: LeasePlace, place: LockPlace | undefined): void {
    this.#meters.changed(name, holder, { placeOf: () => place, holderOf: () => undefined })
  }

  #forget({ holder, name }: LeasePlace): void {
    this.#places.delete(placeKey(name, holder))
    this.#meters.forget(name, holder)
  }
}
