/** What an operator does to a restored or copied database, without running a node on it. */

import { setTimeout as sleep } from 'node:timers/promises'
import { StorageError } from '../../../core/storage/errors.ts'
import { Database } from '../../../core/storage/postgres/database.ts'
import { asStorageError } from '../../../core/storage/postgres/postgres-error.ts'
import type { Query } from '../../../core/storage/postgres/query.ts'
import { DEAD_SECONDS } from '../../../core/storage/postgres/replicas.ts'
import { statement } from '../../../core/storage/postgres/statement.ts'
import { giveBack } from '../../../jobs/storage/postgres/statements/deliveries.ts'
import { LAST_WORKER, SILENT_SECONDS, WATCH_MS, WATCH_PAUSE_MS } from './heartbeats.ts'
import { migrate } from './schema.ts'

export interface CopiedQueue {
  readonly cluster: string
  readonly name: string
  /** The messages that wait, are delayed or are in flight. */
  readonly messages: number
  /** The runs of workflows that sleep or wait, and the jobs that wait for other jobs. */
  readonly waitingJobs: number
  readonly schedules: number
}

export interface CopyContents {
  readonly queues: readonly CopiedQueue[]
  readonly replicas: number
  readonly leases: number
  /** The time since the latest heartbeat, or null if the database has none. */
  readonly heartbeatAgeSeconds: number | null
}

/** The scheduler of a serverless host calls its worker once a minute. */
const WATCH_WORKER_MS = 70_000

const listTables = statement<object, { name: string }>(`
  SELECT relname AS name FROM pg_class WHERE relnamespace = to_regnamespace('mpreg')`)

const readHeartbeat = statement<
  object,
  { id: string; node: string; seen: string; ageSeconds: number }
>(`
  SELECT id, node, extract(epoch FROM seen)::text AS seen,
    extract(epoch FROM now() - seen)::bigint AS "ageSeconds"
  FROM mpreg.owner ORDER BY owner.seen DESC, id LIMIT 1`)

/** A node that is frozen sends no heartbeats, but it may still have connections. */
const findSession = statement<{ own: string }, { node: string }>(`
  SELECT substr(application_name, 7) AS node FROM pg_stat_activity
  WHERE datname = current_database() AND starts_with(application_name, 'mpreg ')
    AND application_name <> @own
  LIMIT 1`)

/** A saved catalog has the addresses of other nodes, and `/@OWNER/` is the home of a replica. */
const FORGET_NODES = `
  replicas AS (DELETE FROM mpreg.replica),
  owners AS (DELETE FROM mpreg.owner),
  leases AS (DELETE FROM mpreg.lease),
  pairs AS (DELETE FROM mpreg.pair WHERE namespace ~ '^[^/]*/(@[^/]+/|[^/]*/mpreg:fabric$)'),
  long_pairs AS (DELETE FROM mpreg.long_pair WHERE namespace ~ '^[^/]*/@[^/]+/'),
  logs AS (DELETE FROM mpreg.log WHERE name ~ '^[^/]*/@[^/]+/'),
  entries AS (DELETE FROM mpreg.entry WHERE log ~ '^[^/]*/@[^/]+/')`

/** No handler of the copy has the messages that were in flight, so they wait again. */
const PAUSE = `
  ${giveBack('mpreg.is_delivered(consumers) AND died IS NULL AND NOT is_replaced')};
  WITH ${FORGET_NODES},
  marked AS (INSERT INTO mpreg.copied_queue SELECT id FROM mpreg.queue ON CONFLICT DO NOTHING)
  UPDATE mpreg.queue SET paused = true`

const DISCARD = `
  DELETE FROM mpreg.job;
  DELETE FROM mpreg.message;
  DELETE FROM mpreg.schedule;
  DELETE FROM mpreg.fingerprint;
  DELETE FROM mpreg.copied_queue;
  WITH ${FORGET_NODES}
  UPDATE mpreg.queue SET paused = false`

/** The statements of a node have a time limit, which a large copy may exceed. */
const CHANGE_MS = 24 * 60 * 60 * 1_000

const raiseRevision = statement<{ cluster: string }, { epoch: number }>(`
  WITH locked AS (
    INSERT INTO mpreg.coordination AS c (cluster) VALUES (@cluster)
    ON CONFLICT (cluster) DO UPDATE SET revision = c.revision
    RETURNING revision)
  SELECT mpreg.begin_epoch(@cluster, NULL, revision) AS epoch FROM locked`)

const listClusters = statement<object, { cluster: string }>(`
  SELECT cluster FROM mpreg.coordination
  UNION SELECT cluster FROM mpreg.replica
  UNION SELECT cluster FROM mpreg.queue
  ORDER BY cluster`)

const NODE = '(command line)'

/** Every method rejects with `StorageError` if the database cannot be used. */
export class RestoredDatabase {
  readonly #database: Database
  /** The latest heartbeat when the database was inspected. */
  #heartbeat: string | undefined

  constructor(url: string) {
    this.#database = new Database({ url, node: NODE, connectionsMax: 2, onListening() {} })
  }

  get place(): string {
    return this.#database.place
  }

  open(): Promise<void> {
    return this.#explained(this.#database.open())
  }

  close(): Promise<void> {
    return this.#database.close()
  }

  /**
   * Lists what a copy holds, and changes nothing. It takes seconds if the copy is recent.
   * @throws {StorageError} With the code `storage_in_use`, if a node runs on the database.
   */
  async inspect(): Promise<CopyContents> {
    const tables = new Set((await listTables(this.#query, {})).map(({ name }) => name))
    if (!tables.has('owner'))
      throw new StorageError(
        'storage_missing',
        `${this.place} has no tables of MPREG. Check the URL, and restore the copy first`,
      )
    const [first] = await readHeartbeat(this.#query, {})
    this.#heartbeat = first?.seen
    const isRecent = first !== undefined && first.ageSeconds < SILENT_SECONDS
    const watchMs = first?.id === LAST_WORKER ? WATCH_WORKER_MS : WATCH_MS
    const endMs = performance.now() + (isRecent ? watchMs : 0)
    for (await this.#refuseIfUsed(); performance.now() < endMs; await this.#refuseIfUsed())
      await sleep(WATCH_PAUSE_MS)

    // The copy of an earlier release lacks some tables.
    const count = (table: string, condition = 'true') =>
      tables.has(table) ? `(SELECT count(*) FROM mpreg.${table} WHERE ${condition})` : '0'
    const queues = await this.#query<CopiedQueue>(`
      SELECT cluster, name, ${count('message', 'queue = number AND died IS NULL')} AS messages,
        ${count('job', "queue = number AND state IN ('blocked', 'suspended')")} AS "waitingJobs",
        ${count('schedule', 'queue = number')} AS schedules
      FROM mpreg.queue ORDER BY cluster, name`)
    const [{ leases = 0, replicas = 0 } = {}] = await this.#query<Record<string, number>>(
      `SELECT ${count('replica')} AS replicas, ${count('lease')} AS leases`,
    )
    return { queues, replicas, leases, heartbeatAgeSeconds: first?.ageSeconds ?? null }
  }

  /** Pauses all work, and forgets the nodes of the original. Call {@link inspect} first. */
  pauseWork(): Promise<void> {
    return this.#change(PAUSE)
  }

  /** Deletes all work, and forgets the nodes of the original. Call {@link inspect} first. */
  discardWork(): Promise<void> {
    return this.#change(DISCARD)
  }

  /**
   * Raises revisions and fencing tokens above all that any database has issued until now. It
   * creates the tables if there are none, and nodes may be running.
   * @param cluster A cluster to raise besides those that the database knows.
   * @returns The clusters, each with a number that its next tokens exceed.
   */
  async raiseTokens(cluster: string | undefined): Promise<{ cluster: string; above: number }[]> {
    await this.#migrate()
    const known = (await listClusters(this.#query, {})).map((row) => row.cluster)
    const raised: { cluster: string; above: number }[] = []
    for (const one of new Set(cluster === undefined ? known : [...known, cluster])) {
      const [row] = await raiseRevision(this.#query, { cluster: one })
      raised.push({ cluster: one, above: row?.epoch as number })
    }
    return raised
  }

  async #change(sql: string): Promise<void> {
    // The operator may have taken a long time to confirm.
    await this.#refuseIfUsed()
    await this.#migrate()
    const text = `BEGIN; SET LOCAL statement_timeout = 0; SET LOCAL enable_seqscan = on; ${sql}; COMMIT`
    await this.#explained(
      this.#database.withConnection(({ client }) =>
        client.query({ text, query_timeout: CHANGE_MS }),
      ),
    )
  }

  async #refuseIfUsed(): Promise<void> {
    const [latest] = await readHeartbeat(this.#query, {})
    const [session] = await findSession(this.#query, { own: `mpreg ${NODE}` })
    if (latest?.seen === this.#heartbeat && session === undefined) return
    // A heartbeat has the node's address, whereas a session has only its name, which may be unset.
    const user = (latest?.ageSeconds ?? DEAD_SECONDS) < DEAD_SECONDS ? latest : (session ?? latest)
    throw new StorageError(
      'storage_in_use',
      `${this.place} is in use by the node ${user?.node}, so nothing was changed. Check that the URL names the copy and not production, and stop the nodes that run on the copy`,
    )
  }

  #migrate(): Promise<void> {
    return this.#explained(
      this.#database.withConnection(({ client }) => migrate(client, this.place)),
    )
  }

  readonly #query: Query = <Row>(sql: string, values: readonly unknown[] = []) =>
    this.#explained(this.#database.query<Row>(sql, values))

  #explained<T>(work: Promise<T>): Promise<T> {
    return work.catch((error: unknown) => {
      throw asStorageError(error, this.place)
    })
  }
}
