/**
 * The latest records of one namespace, which any number of processes write without reading first. A
 * key is `LANE/ID`. Each lane keeps its own latest records, so a busy lane cannot displace another.
 */
import type { Query } from './query.ts'
import { statement } from './statement.ts'

export interface RecentRecord {
  readonly key: string
  readonly value: string
  /** The key of an earlier form of the record, which is deleted. */
  readonly replaces?: string | undefined
  readonly expiresMs: number
}

export interface RecordLimits {
  readonly perLane: number
  readonly total: number
}

/** Rows that another writer has locked are left to it, so two writers never wait for each other. */
const writeRecord = statement<
  RecentRecord & RecordLimits & { namespace: string; nowMs: number },
  { latestMs: number | null }
>(`
  WITH others AS MATERIALIZED (
    SELECT key, expires,
      row_number() OVER (PARTITION BY split_part(key, '/', 1) ORDER BY expires DESC) AS place
    FROM mpreg.pair
    WHERE namespace = @namespace AND key <> @key AND key IS DISTINCT FROM @replaces::text),
  surplus AS (
    SELECT key FROM others WHERE place > @perLane::integer OR expires <= @nowMs::bigint
    UNION ALL
    (SELECT key FROM others ORDER BY place, expires DESC OFFSET @total::integer)
    UNION ALL
    SELECT @replaces),
  pruned AS (
    DELETE FROM mpreg.pair
    WHERE namespace = @namespace AND key = ANY (ARRAY(
      SELECT key FROM mpreg.pair
      WHERE namespace = @namespace AND key = ANY (ARRAY(SELECT key FROM surplus))
      FOR UPDATE SKIP LOCKED))),
  written AS (
    INSERT INTO mpreg.pair (namespace, key, value, expires)
    VALUES (@namespace, @key, @value, @expiresMs)
    ON CONFLICT (namespace, key) DO UPDATE SET value = excluded.value, expires = excluded.expires)
  SELECT max(expires)::float8 AS "latestMs" FROM others`)

const readRecords = statement<{ namespace: string; afterMs: number }, { value: string }>(`
  SELECT value FROM mpreg.pair WHERE namespace = @namespace AND expires > @afterMs`)

export class RecentRecords {
  readonly #query: Query
  readonly #namespace: string

  constructor(query: Query, namespace: string) {
    this.#query = query
    this.#namespace = namespace
  }

  /** Stores a record and prunes others in one statement. Resolves with their latest expiry. */
  async write(record: RecentRecord, limits: RecordLimits, nowMs: number): Promise<number> {
    const times = { expiresMs: Math.ceil(record.expiresMs), nowMs: Math.floor(nowMs) }
    const namespace = this.#namespace
    const [row] = await writeRecord(this.#query, { ...record, ...limits, ...times, namespace })
    return row?.latestMs ?? 0
  }

  async expiringAfter(ms: number): Promise<string[]> {
    const parameters = { namespace: this.#namespace, afterMs: Math.floor(ms) }
    return (await readRecords(this.#query, parameters)).map(({ value }) => value)
  }
}
