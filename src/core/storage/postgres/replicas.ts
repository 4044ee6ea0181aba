/**
 * The registry of replicas: the nodes that find and authenticate each other through the database.
 * It holds addresses and public keys, and no secret.
 */
import type { KeyValueStore } from '../key-value-store.ts'
import type { Promised } from '../promised.ts'
import { createPairTables } from './pairs.ts'
import type { Question } from './poll-watches.ts'
import type { Query } from './query.ts'
import { statement } from './statement.ts'

export interface Registration {
  /** Sixteen characters that identify this run. The ids of its own consumers begin with them. */
  readonly id: string
  readonly name: string
  /** The node id, followed by its advertised URLs. It is empty until the node listens. */
  readonly urls: readonly string[]
  readonly publicKey: string
  /** Whether the node keeps a history of measurements. */
  readonly isMeasured: boolean
}

export interface RegisteredReplica extends Registration {
  /** The id of this run in the tables of queues. */
  readonly owner: string
  /**
   * Whether the replica has sent a heartbeat recently. Just after a database outage, this is
   * briefly false for all replicas.
   */
  readonly isLive: boolean
  /** Whether the replica has been declared dead, and its jobs were given to other replicas. */
  readonly hasEnded: boolean
}

export interface ReplicaTableDeps {
  readonly query: Query
  readonly cluster: string
  /** The id of this run in the tables of queues. */
  readonly owner: string
  readonly isPassive?: boolean | undefined
}

/**
 * A node is dead after this long without a heartbeat, which is well within the shortest usual
 * visibility timeout.
 */
export const DEAD_SECONDS = 9

/** Whether the replica `r` has sent a heartbeat recently. */
export const IS_LIVE = `EXISTS (
  SELECT FROM mpreg.owner o WHERE o.id = r.owner AND o.seen >= now() - interval '${DEAD_SECONDS} s')`

const registerReplica = statement<
  Registration & { owner: string; cluster: string },
  { wasKnown: boolean }
>(`
  WITH known AS (SELECT FROM mpreg.replica WHERE id = @id),
  registered AS (
    INSERT INTO mpreg.replica (id, owner, cluster, name, urls, public_key, is_measured)
    VALUES (@id, @owner, @cluster, @name, @urls, @publicKey, @isMeasured)
    ON CONFLICT (id) DO UPDATE SET urls = excluded.urls, ended = NULL
  )
  SELECT EXISTS (SELECT FROM known) AS "wasKnown"`)

const listReplicas = statement<
  { cluster: string },
  Omit<RegisteredReplica, 'urls'> & { urls: string }
>(`
  SELECT id, owner, name, to_json(urls)::text AS urls, public_key AS "publicKey",
         is_measured AS "isMeasured", ${IS_LIVE} AS "isLive", ended IS NOT NULL AS "hasEnded"
  FROM mpreg.replica r WHERE cluster = @cluster ORDER BY started, id`)

/** These are the columns of a replica that can change. */
const summaryOf = ({ hasEnded, id, isLive, urls }: RegisteredReplica): string =>
  [id, isLive, hasEnded, ...urls].join(' ')

const replicasDiffer = statement<{ cluster: string; summaries: string[] | undefined }>(`
  SELECT @summaries::text[] IS DISTINCT FROM ARRAY(
    SELECT array_to_string(ARRAY[id, ${IS_LIVE}::text, (ended IS NOT NULL)::text] || urls, ' ')
    FROM mpreg.replica r WHERE cluster = @cluster ORDER BY started, id)`)

const listAllLive = statement<object, { cluster: string; url: string }>(`
  SELECT cluster, urls[1] AS url
  FROM mpreg.replica r
  WHERE ended IS NULL AND urls[1] IS NOT NULL AND ${IS_LIVE}
  ORDER BY started, id`)

export interface LiveReplica {
  readonly cluster: string
  readonly url: string
}

/** Returns the running replicas of all clusters, the oldest first. */
export function listLiveReplicas(query: Query): Promise<LiveReplica[]> {
  return listAllLive(query, {})
}

/**
 * Deletes an ended replica and its data. Its namespaces sort between its prefix and that prefix
 * followed by the DEL character.
 */
const forgetReplica = statement<{ id: string; home: string }>(`
  WITH gone AS (DELETE FROM mpreg.replica WHERE id = @id AND ended IS NOT NULL RETURNING id),
  pairs AS (
    DELETE FROM mpreg.pair USING gone WHERE namespace >= @home::text AND namespace < @home || chr(127)),
  long_pairs AS (
    DELETE FROM mpreg.long_pair USING gone WHERE namespace >= @home AND namespace < @home || chr(127)),
  logs AS (DELETE FROM mpreg.log USING gone WHERE starts_with(name, @home) RETURNING name)
  DELETE FROM mpreg.entry USING logs WHERE log = logs.name`)

/** Returns the prefix of the keys and logs that last only as long as one run of a replica. */
export function replicaHome(cluster: string, owner: string): string {
  return `${encodeURIComponent(cluster)}/@${owner}/`
}

/** Returns the prefix of the keys and logs that all replicas of a cluster share. */
export function clusterHome(cluster: string): string {
  return `${encodeURIComponent(cluster)}/@/`
}

export class ReplicaTable {
  readonly #deps: ReplicaTableDeps
  /** What {@link list} has last returned. */
  latest: readonly RegisteredReplica[] | undefined

  constructor(deps: ReplicaTableDeps) {
    this.#deps = deps
  }

  /** @returns False if the registry did not have this replica. */
  async register(registration: Registration): Promise<boolean> {
    const { cluster, owner, query } = this.#deps
    const [row] = await registerReplica(query, { ...registration, owner, cluster })
    return row?.wasKnown === true
  }

  /** Returns the replicas of this cluster, the oldest first. */
  async list(): Promise<RegisteredReplica[]> {
    const { cluster, query } = this.#deps
    const rows = await listReplicas(query, { cluster })
    const replicas = rows.map((row) => ({ ...row, urls: JSON.parse(row.urls) }))
    this.latest = replicas
    return replicas
  }

  /** Asks whether {@link list} would return something else than the caller knows. */
  differsFrom(known: () => readonly RegisteredReplica[] | undefined): Question {
    const { cluster } = this.#deps
    const ask = (query: Query) =>
      replicasDiffer(query, { cluster, summaries: known()?.map(summaryOf) })
    return { kind: 'flag', ask }
  }

  /** Returns the pairs that a replica has stored for itself. */
  keysOf({ owner }: RegisteredReplica): Promised<KeyValueStore> {
    return createPairTables(this.#deps.query, replicaHome(this.#deps.cluster, owner), this.#deps)
  }

  /** Deletes a replica that has ended, with all that it stored for itself. */
  async forget({ id, owner }: RegisteredReplica): Promise<void> {
    await forgetReplica(this.#deps.query, { id, home: replicaHome(this.#deps.cluster, owner) })
  }
}
