/** Records how long locks are waited for and held. Only the leader sees all of that. */
import { type Clock, foldIds } from '../../../core/base/index.ts'
import {
  BLOCKING_LOCK_MS,
  BLOCKING_LOCKS_MAX,
  type OpenWork,
  openLevels,
  type WaitReport,
  type WorkSeries,
  type WorkTable,
  waitIds,
} from '../../../core/telemetry/index.ts'
import type { WorkLabels } from '../../../core/wire/index.ts'
import { placeKey } from './leases.ts'
import type { Locks } from './locks.ts'

/** A lock that has kept a request waiting for a long time, without changing hands. */
export interface BlockingLock {
  readonly name: string
  /** The application that holds it, if that is known. */
  readonly program: string | undefined
  /** When it was granted, in Unix seconds. */
  readonly since: number
  readonly waiting: number
  /** The functions and handlers that wait for it, as `KIND:NAME`. */
  readonly callers: readonly string[]
}

interface MeasuredPlace {
  readonly name: string
  readonly labels: WorkLabels
  /** When the lock was requested, or when it was granted, in monotonic milliseconds. */
  sinceMs: number
  isHeld: boolean
  hasExpired: boolean
}

export class LockMeters {
  /** The holders by the name of their lock, for those that have asked through another node. */
  otherHolders: ReadonlyMap<string, string> = new Map()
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
    work.addLevels(() => openLevels('lock', this.#waiters(), clock.monotonic()))
    work.waits.add({ lookUp: (report, ids) => this.#reportHolders(report, ids) })
  }

  /** @param origin The text of the requester's origin, if it is known. */
  requested(name: string, holder: string, origin = ''): void {
    const labels = this.#work.origins.read(origin)
    const place = {
      name,
      labels,
      sinceMs: this.#clock.monotonic(),
      isHeld: false,
      hasExpired: false,
    }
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
  changed(name: string, holder: string, locks: Pick<Locks, 'holderOf' | 'placeOf'>): void {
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

  /**
   * Returns the blocking locks with the most waiting requests. The table records only what has
   * ended, so it does not show them.
   */
  blocking(): BlockingLock[] {
    const nowMs = this.#clock.monotonic()
    const lasting = this.#places
      .values()
      .filter(({ sinceMs }) => nowMs - sinceMs >= BLOCKING_LOCK_MS)
    return [...Map.groupBy(lasting, ({ name }) => name)]
      .flatMap(([name, places]) => {
        const held = places.find(({ isHeld }) => isHeld)
        const waiting = places.filter(({ isHeld }) => !isHeld)
        if (held === undefined || waiting.length === 0) return []
        const callers = new Set(waiting.flatMap(({ labels }) => labels.caller ?? []))
        return {
          name,
          program: held.labels.program,
          since: this.#clock.wall() - (nowMs - held.sinceMs) / 1000,
          waiting: waiting.length,
          callers: [...callers].slice(0, BLOCKING_LOCKS_MAX),
        }
      })
      .sort((a, b) => b.waiting - a.waiting)
      .slice(0, BLOCKING_LOCKS_MAX)
  }

  clear(): void {
    this.#places.clear()
  }

  awaitedLocks(): string[] {
    return [...new Set(this.#places.values().flatMap(({ isHeld, name }) => (isHeld ? [] : [name])))]
  }

  /** A holder is known here only by its application. A node that runs it names its code. */
  #reportHolders(report: WaitReport, ids: readonly string[]): void {
    for (const { isHeld, labels, name, sinceMs } of this.#places.values()) {
      if (!isHeld || !ids.includes(waitIds.lock(name))) continue
      const { program = 'an application' } = labels
      report.add({
        ...{ id: waitIds.lock(name), kind: 'lock', name: program, text: program },
        ...{ ms: report.nowMs - sinceMs, waits: [], holds: [] },
        state: `holding lock '${foldIds(name)}'`,
        remedy: `Find out why ${program} does not release the lock, or stop it.`,
      })
    }
  }

  #waiters(): OpenWork[] {
    return [...Map.groupBy(this.#places.values(), ({ name }) => name)].flatMap(([name, places]) => {
      const holder =
        places.findLast(({ isHeld }) => isHeld)?.labels.program ?? this.otherHolders.get(name)
      const reason = holder ? `its holder ${holder}` : 'its holder'
      return places
        .filter(({ isHeld }) => !isHeld)
        .map(({ labels: { caller }, sinceMs }) => ({
          name: foldIds(name),
          labels: { caller, reason },
          sinceMs,
        }))
    })
  }
}
