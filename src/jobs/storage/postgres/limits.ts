/** The limits of steps in PostgreSQL. Any node changes a limit, by compare-and-swap. */

import type { Query } from '../../../core/storage/postgres/query.ts'
import { statement } from '../../../core/storage/postgres/statement.ts'
import type { LimitChange, LimitTable, StoredLimit } from '../limit-table.ts'

const NOW_MS = "ceil(date_part('epoch', clock_timestamp()) * 1000)"

interface Place {
  /** The namespace of the cluster's limits, and that of this limit's waiters. */
  readonly limits: string
  readonly line: string
  readonly name: string
}

interface Read extends Pick<StoredLimit, 'nowMs' | 'state'> {
  /** A JSON list of strings. */
  readonly texts: string
}

const readLimit = statement<Place & { after: string; max: number }, Read>(`
  SELECT ${NOW_MS} AS "nowMs",
    (SELECT value FROM mpreg.pair WHERE namespace = @limits AND key = @name) AS state,
    to_json(ARRAY(
      SELECT value FROM mpreg.pair
      WHERE namespace = @line AND key > @after
      ORDER BY key LIMIT @max))::text AS texts`)

const swapLimit = statement<Place & LimitChange & { tickets: string[]; waiters: string[] }>(`
  WITH swapped AS (
    INSERT INTO mpreg.pair AS p (namespace, key, value, expires)
    VALUES (@limits, @name, @state, @expiresMs)
    ON CONFLICT (namespace, key) DO UPDATE SET value = excluded.value, expires = excluded.expires
    WHERE p.value = @before
    RETURNING key),
  joined AS (
    INSERT INTO mpreg.pair (namespace, key, value)
    SELECT @line::text, ticket, waiter
    FROM swapped, unnest(@tickets::text[], @waiters::text[]) AS w (ticket, waiter)
    ON CONFLICT DO NOTHING),
  gone AS (
    DELETE FROM mpreg.pair p USING swapped
    WHERE p.namespace = @line AND p.key = ANY (@left::text[]))
  SELECT key FROM swapped`)

const deleteWaiter = statement<Place & { ticket: string }>(`
  DELETE FROM mpreg.pair WHERE namespace = @line AND key = @ticket`)

const listLimits = statement<Pick<Place, 'limits'>, Omit<Read, 'state'>>(`
  WITH expired AS (
    DELETE FROM mpreg.pair WHERE namespace = @limits AND expires <= ${NOW_MS} RETURNING key)
  SELECT ${NOW_MS} AS "nowMs", to_json(ARRAY(
    SELECT value FROM mpreg.pair
    WHERE namespace = @limits AND key NOT IN (SELECT key FROM expired)
    ORDER BY key))::text AS texts`)

const listWithoutPruning = statement<Pick<Place, 'limits'>, Omit<Read, 'state'>>(`
  SELECT ${NOW_MS} AS "nowMs", to_json(ARRAY(
    SELECT value FROM mpreg.pair
    WHERE namespace = @limits AND (expires <= ${NOW_MS}) IS NOT TRUE
    ORDER BY key))::text AS texts`)

export function limitsNamespace(cluster: string): string {
  return `limits of ${encodeURIComponent(cluster)}`
}

export class PostgresLimitTable implements LimitTable {
  readonly #query: Query
  readonly #limits: string
  readonly #list: typeof listLimits

  constructor(query: Query, cluster: string, { isPassive = false } = {}) {
    this.#list = isPassive ? listWithoutPruning : listLimits
    this.#query = query
    this.#limits = limitsNamespace(cluster)
  }

  async read(name: string, after: string, max: number): Promise<StoredLimit> {
    const [row] = await readLimit(this.#query, { ...this.#placeOf(name), after, max })
    const { nowMs, state, texts } = row as Read
    return { nowMs, state, waiters: JSON.parse(texts) }
  }

  async write(name: string, change: LimitChange): Promise<boolean> {
    const tickets = change.joined.map(({ key }) => key)
    const waiters = change.joined.map(({ value }) => value)
    const all = { ...this.#placeOf(name), ...change, tickets, waiters }
    return (await swapLimit(this.#query, all)).length > 0
  }

  /**
   * For a client, which runs no rounds. A round that has already read the waiter calls it in vain.
   */
  async dropWaiter(name: string, ticket: string): Promise<void> {
    await deleteWaiter(this.#query, { ...this.#placeOf(name), ticket })
  }

  async list(): ReturnType<LimitTable['list']> {
    const [{ nowMs, texts }] = (await this.#list(this.#query, { limits: this.#limits })) as [Read]
    return { nowMs, states: JSON.parse(texts) }
  }

  #placeOf(name: string): Place {
    return { limits: this.#limits, line: `${this.#limits} ${name}`, name }
  }
}
