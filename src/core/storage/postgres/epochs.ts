/**
 * Notices that the database was restored while this node ran. The database does most of the work,
 * as 070-epochs.ts explains. The node adds the latest epoch that it has seen, and migrates a backup
 * that an earlier release has made.
 */
import type { Cancel } from '../../base/index.ts'
import type { PollWatches } from './poll-watches.ts'
import { isSchemaIncomplete } from './postgres-error.ts'
import type { Query } from './query.ts'
import { statement } from './statement.ts'

const CHECK_MS = 2_000
/** A migration locks tables, so one that has failed is not repeated at each check. */
const MIGRATE_AGAIN_MS = 30_000

const IS_UNCHECKED = "checked < now() - interval '10 s'"
const APPLIED = '(SELECT count(*) FROM mpreg.migration WHERE number = ANY (@numbers::integer[]))'

/** Defines the table `entered`. It has the parameters `cluster` and `seen`. */
export const ENTERED_EPOCH = `entered AS MATERIALIZED (SELECT mpreg.enter_epoch(@cluster, @seen) AS epoch),
  checked AS (
    UPDATE mpreg.epoch SET checked = now()
    WHERE cluster = @cluster AND id = (SELECT epoch FROM entered) AND ${IS_UNCHECKED})`

/** The statement does not see an epoch that it begins itself, so it is repeated after a change. */
const enterEpoch = statement<
  { cluster: string; seen: number | undefined; numbers: readonly number[] },
  { epoch: number; restored: number | null; applied: number }
>(`
  WITH ${ENTERED_EPOCH}
  SELECT epoch,
    (SELECT max(id) FROM mpreg.epoch WHERE cluster = @cluster AND lost_before IS NOT NULL) AS restored,
    ${APPLIED} AS applied
  FROM entered`)

/** This is false only if `enterEpoch` would return the given epoch at once, and write nothing. */
const needsCheck = statement<{
  cluster: string
  epoch: number | undefined
  numbers: readonly number[]
}>(`
  SELECT ${APPLIED} < cardinality(@numbers)
    OR EXISTS (SELECT FROM mpreg.epoch WHERE cluster = @cluster AND id = @epoch AND ${IS_UNCHECKED})
    OR NOT EXISTS (
      SELECT FROM mpreg.current_epoch
      WHERE cluster = @cluster AND id = @epoch AND started = pg_postmaster_start_time()
        AND origin = 'mpreg.coordination'::regclass::oid || ' ' || xmin::text)`)

/**
 * A dump adds its foreign keys last. A node that created tables any earlier, even in an empty
 * database, would make the restore fail.
 */
const findRestoredSchema = statement(`
  SELECT FROM pg_constraint WHERE conrelid = to_regclass('mpreg.message') AND contype = 'f'`)

export interface EpochsDeps {
  readonly query: Query
  readonly watches: PollWatches
  readonly cluster: string
  /** The numbers of all migrations of this release. */
  readonly migrations: readonly number[]
  /** Applies the migrations that the database lacks. */
  migrate(): Promise<void>
}

export class Epochs {
  readonly #deps: EpochsDeps
  readonly #listeners = new Set<() => void>()
  #seen: number | undefined
  /** The listeners need not hear of the restores up to this epoch. */
  #reported = Number.POSITIVE_INFINITY
  #migrateFromMs = 0
  /** The epoch of the latest complete check. Other statements may have seen a later one. */
  #checked: number | undefined
  #stopChecking: Cancel | undefined
  #isStopped = false

  constructor(deps: EpochsDeps) {
    this.#deps = deps
  }

  /** Enters the current epoch, and keeps checking it. Rejects if the database cannot be used. */
  async start(): Promise<void> {
    await this.#enter()
    this.#reported = this.#seen as number
    if (this.#isStopped) return
    const { cluster, migrations: numbers, watches } = this.#deps
    const ask = (query: Query) => needsCheck(query, { cluster, epoch: this.#checked, numbers })
    const look = (isDue: boolean) => isDue && this.#check()
    this.#stopChecking = watches.add(CHECK_MS, { kind: 'flag', ask }, look)
  }

  stop(): void {
    this.#isStopped = true
    this.#stopChecking?.()
  }

  /** The listener is called once for each restore that follows the start, at the next check. */
  onRestored(listener: () => void): void {
    this.#listeners.add(listener)
  }

  /**
   * Calls an SQL function that may issue revisions, after the database has checked for a restore.
   * @param call The call without its schema. `$1` is the cluster, and the values follow.
   */
  async call<T>(query: Query, call: string, values: readonly unknown[]): Promise<T> {
    const sql = `SELECT epoch, mpreg.${call} AS answer FROM mpreg.enter_epoch($1, $${values.length + 2}) AS epoch`
    const all = [this.#deps.cluster, ...values, this.#seen ?? null]
    const [row] = await query<{ epoch: number; answer: T }>(sql, all)
    this.#see(row?.epoch)
    return row?.answer as T
  }

  #see(epoch = 0): void {
    this.#seen = Math.max(this.#seen ?? 0, epoch)
  }

  async #check(): Promise<void> {
    const isMigrated = await this.#enter().catch((error: unknown) => {
      if (isSchemaIncomplete(error)) return false
      throw error
    })
    if (isMigrated || performance.now() < this.#migrateFromMs) return
    if ((await findRestoredSchema(this.#deps.query, {})).length === 0) return
    this.#migrateFromMs = performance.now() + MIGRATE_AGAIN_MS
    await this.#deps.migrate()
    this.#migrateFromMs = 0
    await this.#enter()
  }

  /** Resolves with whether the database has all migrations. */
  async #enter(): Promise<boolean> {
    const { cluster, query } = this.#deps
    const seen = this.#seen
    this.#checked = undefined
    const [row] = await enterEpoch(query, { cluster, seen, numbers: this.#deps.migrations })
    const { applied, epoch, restored } = row as NonNullable<typeof row>
    this.#see(epoch)
    if (seen !== undefined && epoch > seen) return this.#enter()
    if (applied < this.#deps.migrations.length) return false
    this.#checked = epoch
    if (restored !== null && restored > this.#reported && !this.#isStopped) {
      this.#reported = restored
      for (const listener of this.#listeners) listener()
    }
    return true
  }
}
