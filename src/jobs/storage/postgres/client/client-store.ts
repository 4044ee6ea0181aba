/** The queue tables of one cluster, as a client without a node uses them. */
import { StorageError } from '../../../../core/storage/errors.ts'
import type { Query } from '../../../../core/storage/postgres/query.ts'
import type { PostgresQueueDefinition, PostgresQueueState } from '../queue-store-types.ts'
import { type PostgresQueueStore, PostgresQueueTables } from '../queues.ts'
import { findDefinition, findQueue, listClusters } from '../statements/queues.ts'
import { CLIENT } from '../wakes.ts'
import { ClientWakes } from './client-wakes.ts'
import { ageMs, type Moment, now } from './moment.ts'
import type { SchemaCheck } from './schema-check.ts'

export type FoundQueue =
  PostgresQueueDefinition | (PostgresQueueState & { readonly blocked: number })

interface Reading {
  readonly found: FoundQueue
  readonly since: Moment
  readonly keptMs: number
}

/** A node polls this often, so a client knows the options and sizes of a queue just as well. */
const KEPT_MS_MIN = 500
/** Counting a long queue takes a while, so its result is kept for longer. */
const KEPT_PER_READING_MS = 10
const KEPT_MS_MAX = 5_000
const READINGS_MAX = 1_000

/** What a client knows about its databases. All its transactions share one of these. */
export class ClientKnowledge {
  readonly cluster: string
  readonly schema: SchemaCheck
  /** A key consists of the result of the schema check and the name of a queue. */
  readonly #readings = new Map<string, Reading>()

  constructor(cluster: string, schema: SchemaCheck) {
    this.cluster = cluster
    this.schema = schema
  }

  recent(key: string): FoundQueue | undefined {
    const reading = this.#readings.get(key)
    return reading && ageMs(reading.since) < reading.keptMs ? reading.found : undefined
  }

  note(key: string, found: FoundQueue | undefined, tookMs: number): void {
    this.#readings.delete(key)
    if (found === undefined) return
    if (this.#readings.size >= READINGS_MAX) this.#readings.clear()
    const countingMs = 'waiting' in found ? KEPT_PER_READING_MS * tookMs : 0
    const keptMs = Math.min(KEPT_MS_MAX, Math.max(KEPT_MS_MIN, countingMs))
    this.#readings.set(key, { found, since: now(), keptMs })
  }
}

export class ClientStore {
  readonly tables: PostgresQueueStore
  readonly wakes: Pick<ClientWakes, 'blocked' | 'sent'>
  readonly cluster: string
  readonly #query: Query
  readonly #knowledge: ClientKnowledge

  constructor(query: Query, knowledge: ClientKnowledge) {
    const { cluster } = knowledge
    const wakes = new ClientWakes(query)
    const commits = { add: (queue: number) => wakes.wakeOnCommit(queue), onReady() {} }
    const node = (): string => CLIENT
    this.tables = new PostgresQueueTables({ query, cluster, owner: CLIENT, node, wakes, commits })
    this.wakes = wakes
    this.cluster = cluster
    this.#query = query
    this.#knowledge = knowledge
  }

  /**
   * Returns the definition of a queue, or undefined if there is no such queue. It may be half a
   * second old. Rejects with `StorageError` if the database or the cluster cannot be used.
   * @param withCounts Whether its counts are needed too.
   */
  async find(name: string, withCounts: boolean): Promise<FoundQueue | undefined> {
    const key = `${await this.#knowledge.schema.run(this.#query)}\n${name}`
    const recent = this.#knowledge.recent(key)
    if (recent !== undefined && (!withCounts || 'waiting' in recent)) return recent
    const named = { cluster: this.cluster, name }
    const startedMs = performance.now()
    const [found] = await (withCounts
      ? findQueue(this.#query, { ...this.tables.cursors.bounds, ...named })
      : findDefinition(this.#query, named))
    this.#knowledge.note(key, found, performance.now() - startedMs)
    if (found === undefined) await this.#checkCluster()
    return found
  }

  /** Returns the names of the cluster's queues. Rejects like {@link find}. */
  async names(): Promise<string[]> {
    await this.#knowledge.schema.run(this.#query)
    return this.tables.names()
  }

  async #checkCluster(): Promise<void> {
    const { cluster } = this
    const clusters = (await listClusters(this.#query, { cluster })).map((row) => row.cluster)
    if (clusters.length === 0 || clusters.includes(cluster)) return
    throw new StorageError(
      'storage_missing',
      `${this.#knowledge.schema.place} has no queues or workflows of cluster '${cluster}', but of '${clusters.join("', '")}': pass the cluster id of your workers as clusterId, or start a worker of this cluster`,
    )
  }
}
