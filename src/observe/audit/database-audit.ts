/**
 * A node's access to the audit records in PostgreSQL. Operators must be able to act while the
 * database is down, so a record waits in memory until it is back.
 */
import { type Cancel, type Env, withTimeLimit } from '../../core/base/index.ts'
import type { KeyValueStore, Promised } from '../../core/storage/index.ts'
import { SharedAuditLog } from '../../core/storage/index.ts'
import { type AuditRecord, errorLine } from '../../core/wire/index.ts'

const WAIT_MS = 2_000
const RETRY_MS = 5_000
/** Further records are only in the node's log. */
const RETRIES_MAX = 1_000
const DAY_SECONDS = 86_400

export class DatabaseAudit {
  readonly #env: Env
  readonly #log: SharedAuditLog<AuditRecord>
  readonly #days: number
  readonly #retries = new Map<AuditRecord, Cancel>()
  #prunedAt = 0
  #isClosed = false

  constructor(env: Env, keys: Promised<KeyValueStore>, days: number) {
    this.#env = env
    this.#log = new SharedAuditLog(keys)
    this.#days = days
  }

  /** It never rejects. */
  async append(record: AuditRecord): Promise<void> {
    await this.#inTime(() => this.#write(record)).catch((error: unknown) =>
      this.#env.log
        .scope('fabric.monitoring')
        .warn(`audit id=${record.id} is not yet in PostgreSQL: ${errorLine(error)}`),
    )
  }

  /** Resolves with undefined if the database does not answer. */
  list(since: number, until: number, max: number): Promise<AuditRecord[] | undefined> {
    return this.#inTime(() => this.#log.list(since, until, max)).catch(() => undefined)
  }

  close(): void {
    this.#isClosed = true
    for (const cancel of this.#retries.values()) cancel()
  }

  async #write(record: AuditRecord): Promise<void> {
    this.#retries.delete(record)
    try {
      await this.#log.append(record)
    } catch (error) {
      const retry = () => void this.#write(record).catch(() => {})
      if (!this.#isClosed && this.#retries.size < RETRIES_MAX)
        this.#retries.set(record, this.#env.timers.after(RETRY_MS, retry))
      throw error
    }
    if (record.at - this.#prunedAt < DAY_SECONDS) return
    this.#prunedAt = record.at
    this.#log.forget(record.at - this.#days * DAY_SECONDS).catch(() => {})
  }

  #inTime<T>(work: () => Promise<T>): Promise<T> {
    return withTimeLimit(
      this.#env.timers,
      WAIT_MS,
      work,
      () => new Error('the database does not answer'),
    )
  }
}
