/**
 * Keeps the history and the changes in the node's storage.
 * The keys are the slots of a ring, so the storage never holds more than the memory does.
 */
import type { Env, LogScope } from '../../../core/base/index.ts'
import { intactEntries, readIntact, type StateStorage } from '../../../core/storage/index.ts'
import { errorLine, type WorkChange } from '../../../core/wire/index.ts'
import { unpackRows } from './packed-rows.ts'
import { type Period, TIERS, type Tier } from './work-history.ts'

const PERIODS = 'work_history'
const CHANGES = 'work_changes'
const PERIODS_PER_READ = 200
export const CHANGES_MAX = 1_000
export const CHANGES_KEPT_SECONDS = 30 * 86_400

export class StoredHistory {
  readonly #keys: StateStorage['keys']
  readonly #clock: Env['clock']
  readonly #log: LogScope
  #nextChange = 0

  constructor(env: Pick<Env, 'clock' | 'log'>, keys: StateStorage['keys']) {
    this.#keys = keys
    this.#clock = env.clock
    this.#log = env.log.scope('core.persistence')
  }

  /** Leaves out damaged entries. Rejects with `StorageError` if the storage cannot be read. */
  async read(): Promise<{ periods: Period[]; changes: WorkChange[] }> {
    const nowMs = this.#clock.wall() * 1000
    const periods: Period[] = []
    for (let after = ''; ;) {
      const page = await this.#keys.page(PERIODS, after, PERIODS_PER_READ, nowMs)
      for (const { key, value } of page) {
        const period = readIntact(this.#log, `entry ${key} of ${PERIODS}`, () => periodIn(value))
        if (period !== undefined) periods.push(period)
        after = key
      }
      if (page.length < PERIODS_PER_READ) break
    }
    const entries = await intactEntries<NumberedChange>(this.#keys, CHANGES, nowMs, this.#log)
    const changes = entries.map(({ value }) => value).sort((a, b) => a.number - b.number)
    this.#nextChange = (changes.at(-1)?.number ?? -1) + 1
    return { periods, changes: changes.flatMap(({ change }) => change ?? []) }
  }

  /** A write that fails leaves a gap in the history after the next restart, and nothing worse. */
  putPeriod(period: Period): void {
    this.savePeriod(period).catch((error) => this.#notStored(PERIODS, error))
  }

  putChange(change: WorkChange): void {
    this.saveChange(change).catch((error) => this.#notStored(CHANGES, error))
  }

  /** Like `putPeriod`, but rejects with `StorageError` if the write fails. */
  savePeriod(period: Period): Promise<void> {
    const { seconds, start } = period
    const { periods } = TIERS.find((tier) => tier.seconds === seconds) as Tier
    return this.#put(PERIODS, slotOf(period), period, start + periods * seconds)
  }

  saveChange(change: WorkChange): Promise<void> {
    const number = this.#nextChange++
    const entry: NumberedChange = { number, change }
    return this.#put(CHANGES, `${number % CHANGES_MAX}`, entry, change.at + CHANGES_KEPT_SECONDS)
  }

  #put(namespace: string, key: string, value: object, expiresAt: number): Promise<void> {
    return this.#keys.put(namespace, key, JSON.stringify(value), expiresAt * 1000)
  }

  #notStored(namespace: string, error: unknown): void {
    if (this.#log.debugOn)
      this.#log.debug(`an entry of ${namespace} was not stored: ${errorLine(error)}`)
  }
}

interface NumberedChange {
  readonly number: number
  readonly change: WorkChange
}

/** Returns the key of a period in the ring of its tier. */
export function slotOf({ seconds, start }: Pick<Period, 'seconds' | 'start'>): string {
  const { periods } = TIERS.find((tier) => tier.seconds === seconds) as Tier
  return `${seconds}/${(start / seconds) % periods}`
}

export function periodIn(text: string): Period {
  const period = JSON.parse(text) as Period
  // Decompressing finds damage now, instead of in each later query.
  unpackRows(period.packed, 'call', '')
  return period
}
