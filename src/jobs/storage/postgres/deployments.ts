/** The pairs in which workers without a node keep the deployments of their queues. */
import type { Query } from '../../../core/storage/postgres/query.ts'
import { clusterHome } from '../../../core/storage/postgres/replicas.ts'
import { statement } from '../../../core/storage/postgres/statement.ts'
import { DEPLOYMENT_RECORDS, TRIGGER_LEASES } from '../trigger-namespaces.ts'

/** A key in this namespace names a cluster whose first queue a preview has created. */
const PREVIEWS = '@/previews'
/** The record of a queue that no worker has changed for this long is deleted. */
const KEPT_MS = 90 * 86_400_000

export interface DeploymentRow {
  readonly kind: 'lease' | 'preview' | 'record'
  readonly key: string
  readonly value: string
  readonly expiresMs: number | null
}

export interface RecordSwap {
  readonly key: string
  readonly before: string | undefined
  readonly value: string
  /** It is written together with the record. */
  readonly lease?: { readonly key: string; readonly value: string; readonly expiresMs: number }
}

interface LeaseRenewal {
  readonly queue: string
  /** The key of the lease consists of the digest of its queue and its holder. */
  readonly digest: string
  readonly holder: string
  readonly value: string
}

interface LeasedQueue {
  readonly queue: string
  readonly triggers: string | null
  /** A JSON list with the values of the queue's other leases. */
  readonly others: string
}

/** `others` means that something other than a preview has queues in the database. */
export type DatabaseUse = 'others' | 'previews' | 'unused'

interface Scope {
  readonly cluster: string
  readonly records: string
  readonly leases: string
  readonly nowMs: number
}

const readRows = statement<Scope & { keys: readonly string[] }, DeploymentRow>(`
  SELECT CASE namespace WHEN @records THEN 'record' WHEN @leases THEN 'lease' ELSE 'preview' END AS kind,
    key, value, expires::float8 AS "expiresMs"
  FROM mpreg.pair
  WHERE (namespace = @records AND key = ANY (@keys::text[]))
    OR (namespace = @leases AND split_part(key, ' ', 1) = ANY (@keys) AND expires > @nowMs)
    OR (namespace = '${PREVIEWS}' AND key = @cluster)`)

/** The rows are locked in the order of their keys, so two workers cannot deadlock. */
const swapRecords = statement<Scope & { swaps: string }, { key: string }>(`
  WITH given AS (
    SELECT * FROM json_to_recordset(@swaps::json) AS (key text, before text, value text, lease json)),
  swapped AS (
    INSERT INTO mpreg.pair AS p (namespace, key, value, expires)
    SELECT @records::text, key, value, @nowMs::bigint + ${KEPT_MS} FROM given ORDER BY key
    ON CONFLICT (namespace, key) DO UPDATE SET value = excluded.value, expires = excluded.expires
    WHERE p.value = (SELECT before FROM given WHERE given.key = excluded.key)
    RETURNING key),
  leased AS (
    INSERT INTO mpreg.pair (namespace, key, value, expires)
    SELECT @leases::text, lease->>'key', lease->>'value', (lease->>'expiresMs')::bigint
    FROM given JOIN swapped USING (key) WHERE lease IS NOT NULL
    ON CONFLICT (namespace, key) DO UPDATE SET value = excluded.value, expires = excluded.expires),
  pruned AS (
    DELETE FROM mpreg.pair
    WHERE namespace = @records AND key IN (
      SELECT key FROM mpreg.pair
      WHERE namespace = @records AND expires <= @nowMs AND key NOT IN (SELECT key FROM given)
      FOR UPDATE SKIP LOCKED))
  SELECT key FROM swapped`)

/** It locks the leases in the order of their keys, and prunes only after it has all of them. */
const renewLeases = statement<Scope & { renewals: string; expiresMs: number }, LeasedQueue>(`
  WITH given AS (
    SELECT *, digest || ' ' || holder AS key
    FROM json_to_recordset(@renewals::json) AS (queue text, digest text, holder text, value text)),
  renewed AS (
    INSERT INTO mpreg.pair (namespace, key, value, expires)
    SELECT @leases::text, key, value, @expiresMs::bigint FROM given ORDER BY key
    ON CONFLICT (namespace, key) DO UPDATE SET value = excluded.value, expires = excluded.expires
    RETURNING key),
  pruned AS (
    DELETE FROM mpreg.pair
    WHERE namespace = @leases AND key = ANY (ARRAY(
      SELECT key FROM mpreg.pair
      WHERE namespace = @leases AND expires <= @nowMs::bigint AND key <> ALL (ARRAY(TABLE renewed))
      FOR UPDATE SKIP LOCKED))),
  live AS MATERIALIZED (
    SELECT key, value FROM mpreg.pair WHERE namespace = @leases AND expires > @nowMs)
  SELECT queue,
    (SELECT config::json->>'triggers' FROM mpreg.queue WHERE cluster = @cluster AND name = given.queue)
      AS triggers,
    to_json(ARRAY(
      SELECT value FROM live WHERE starts_with(key, digest || ' ') AND key <> given.key))::text AS others
  FROM given`)

const markPreview = statement<{ cluster: string }>(`
  INSERT INTO mpreg.pair (namespace, key, value) VALUES ('${PREVIEWS}', @cluster, 'true')
  ON CONFLICT DO NOTHING`)

const unmarkPreview = statement<{ cluster: string }>(`
  DELETE FROM mpreg.pair WHERE namespace = '${PREVIEWS}' AND key = @cluster`)

const findQueueTable = statement(`SELECT WHERE to_regclass('mpreg.queue') IS NOT NULL`)

const readUse = statement<{ cluster: string }, { use: DatabaseUse }>(`
  WITH marked AS (SELECT key FROM mpreg.pair WHERE namespace = '${PREVIEWS}')
  SELECT CASE
    WHEN EXISTS (SELECT FROM mpreg.queue WHERE cluster NOT IN (TABLE marked)) THEN 'others'
    WHEN @cluster::text IN (TABLE marked) THEN 'previews'
    ELSE 'unused' END AS use`)

/** It only reads, and accepts the schema of any release, or none. */
export async function useOfDatabase(query: Query, cluster: string): Promise<DatabaseUse> {
  if ((await findQueueTable(query, {})).length === 0) return 'unused'
  return (await readUse(query, { cluster }))[0]?.use ?? 'others'
}

export class DeploymentTable {
  readonly #query: Query
  readonly #scope: Omit<Scope, 'nowMs'>

  constructor(query: Query, cluster: string) {
    const home = clusterHome(cluster)
    this.#query = query
    this.#scope = { cluster, records: home + DEPLOYMENT_RECORDS, leases: home + TRIGGER_LEASES }
  }

  /** Returns the records with these keys, the leases of their queues, and the mark of a preview. */
  read(keys: readonly string[], nowMs: number): Promise<DeploymentRow[]> {
    return readRows(this.#query, { ...this.#scope, keys, nowMs })
  }

  /** Resolves with false if another process has changed one of the records first. */
  async swap(swaps: readonly RecordSwap[], nowMs: number): Promise<boolean> {
    const given = { ...this.#scope, nowMs, swaps: JSON.stringify(swaps) }
    return (await swapRecords(this.#query, given)).length === swaps.length
  }

  /** Stores the leases, deletes the expired ones, and returns the other leases of their queues. */
  renewLeases(
    renewals: readonly LeaseRenewal[],
    times: { readonly nowMs: number; readonly expiresMs: number },
  ): Promise<readonly LeasedQueue[]> {
    const given = { ...this.#scope, ...times, renewals: JSON.stringify(renewals) }
    return renewLeases(this.#query, given)
  }

  async giveTo(owner: 'previews' | 'production'): Promise<void> {
    await (owner === 'previews' ? markPreview : unmarkPreview)(this.#query, this.#scope)
  }
}
