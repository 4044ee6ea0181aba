/**
 * Tells waiting requests when a lock is granted or a setting changes. It polls, because `LISTEN`
 * needs a session, which a pooler in transaction mode does not offer. One statement serves all
 * requests of a node, and none runs while no request waits.
 */
import type { Cancel, Env } from '../../../core/base/index.ts'
import type { LeasePlace, PostgresStorage } from '../../../core/storage/index.ts'
import { placeKey } from '../locks/leases.ts'
import { Waiters } from '../requests/waiters.ts'

type Leases = Pick<PostgresStorage['leases'], 'expire' | 'granted' | 'state'>

/** The pause starts short after each change, and doubles while nothing happens. */
const PAUSE_MS = { min: 10, max: 250 }
const SETTINGS = 'settings'

export class ChangePoller {
  readonly #env: Pick<Env, 'clock' | 'timers'>
  readonly #leases: () => Leases
  readonly #waiters: Waiters
  /** The places that requests wait for. `token` is set once the lock is granted. */
  readonly #places = new Set<LeasePlace & { token?: number }>()
  #watchers = 0
  #settingsRevision = 0
  /** The revision at which all places were last read, or undefined if a place was added since. */
  #placesRevision: number | undefined
  #revision = 0
  #pauseMs = PAUSE_MS.min
  #cancelPause: Cancel | undefined
  #isPolling = false
  #isStopped = false

  constructor(env: Pick<Env, 'clock' | 'timers'>, leases: () => Leases) {
    this.#env = env
    this.#leases = leases
    this.#waiters = new Waiters(env.timers)
  }

  /** Resolves with the fencing token, or with 0 if the lock is not granted before `untilMs`. */
  async granted({ holder, name }: LeasePlace, untilMs: number): Promise<number> {
    const place: LeasePlace & { token?: number } = { name, holder }
    this.#places.add(place)
    this.#placesRevision = undefined
    const token = await this.#wait(placeKey(name, holder), () => place.token, 0, untilMs)
    this.#places.delete(place)
    return token
  }

  /** Resolves with whether a setting has changed after a revision, at the latest at `untilMs`. */
  async changedAfter(revision: number, untilMs: number): Promise<boolean> {
    this.#watchers++
    const find = () => this.#settingsRevision > revision || undefined
    const hasChanged = await this.#wait<boolean>(SETTINGS, find, false, untilMs)
    this.#watchers--
    return hasChanged
  }

  /** Polls soon, because this node has changed something that a request may wait for. */
  hurry(): void {
    if (this.#pauseMs === PAUSE_MS.min) return
    this.#pauseMs = PAUSE_MS.min
    this.#cancelPause?.()
    this.#cancelPause = undefined
    this.#schedule()
  }

  stop(): void {
    this.#isStopped = true
    this.#cancelPause?.()
    this.#waiters.endAll()
  }

  #wait<T>(subject: string, find: () => T | undefined, otherwise: T, untilMs: number): Promise<T> {
    const waitMs = untilMs - this.#env.clock.monotonic()
    if (waitMs <= 0) return Promise.resolve(otherwise)
    this.#schedule()
    // A short wait keeps the callers of a stopping node from asking again in a tight loop.
    const limitMs = this.#isStopped ? Math.min(waitMs, PAUSE_MS.max) : waitMs
    return this.#waiters.until(subject, find, () => otherwise, limitMs)
  }

  #schedule(): void {
    if (this.#isPolling || this.#isStopped || this.#cancelPause !== undefined) return
    if (this.#places.size + this.#watchers === 0) {
      this.#pauseMs = PAUSE_MS.min
      return
    }
    this.#cancelPause = this.#env.timers.after(this.#pauseMs, () => {
      this.#cancelPause = undefined
      this.#isPolling = true
      this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS.max)
      // A failed poll is repeated. Requests report an outage when they next ask the database.
      void this.#poll()
        .catch(() => {})
        .then(() => {
          this.#isPolling = false
          this.#schedule()
        })
    })
  }

  async #poll(): Promise<void> {
    const leases = this.#leases()
    const { hasExpiredLeases, revision, settingsRevision } = await leases.state()
    if (revision !== this.#revision || hasExpiredLeases) this.#pauseMs = PAUSE_MS.min
    this.#revision = revision
    this.#settingsRevision = settingsRevision
    this.#waiters.notify(SETTINGS)
    if (hasExpiredLeases) await leases.expire()
    if (this.#places.size === 0 || this.#placesRevision === revision) return
    this.#placesRevision = revision
    const places = [...this.#places]
    const rows = await leases.granted(places).catch((error: unknown) => {
      this.#placesRevision = undefined
      throw error
    })
    const tokens = new Map(rows.map(({ holder, name, token }) => [placeKey(name, holder), token]))
    for (const place of places) {
      const key = placeKey(place.name, place.holder)
      const token = tokens.get(key)
      if (token === undefined) continue
      place.token = token
      this.#waiters.notify(key)
    }
  }
}
