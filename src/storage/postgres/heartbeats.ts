/**
 * Each run of a node writes a heartbeat every few seconds. Other nodes deliver what the subscribers
 * of a dead one had.
 */
import { failureOf } from '../errors.ts'
import { sharedError } from './postgres-error.ts'
import type { Query } from './query.ts'
import { DEAD_SECONDS, RESCUE_FROM_REPLICAS } from './replicas.ts'
import { statement } from './statement.ts'
import type { Wakes } from './wakes.ts'

const BEAT_MS = 3_000
/** After a longer gap between two heartbeats, the database may have been stalled for all nodes. */
const GAP_MS_MAX = 1.5 * BEAT_MS
/** Of rows of `mpreg.owner`, which are kept for an hour to say who had delivered what. */
const DEAD = `seen < now() - interval '${DEAD_SECONDS} s'`
const BEATS_BEFORE_VERDICT = 2
/** A single one may have met a connection that had broken. */
const FAILED_BEATS_MIN = 2

/** Returns how many other nodes use the database. */
const writeHeartbeat = statement<{ owner: string; node: string }, { count: number }>(`
  WITH mine AS (
    INSERT INTO mpreg.owner (id, node, seen)
    VALUES (@owner, @node, now())
    ON CONFLICT (id) DO UPDATE SET seen = now(), node = excluded.node)
  SELECT count(*) AS count FROM mpreg.owner
  WHERE id <> @owner AND NOT ${DEAD}`)

/** Ends the deliveries to the subscribers of dead nodes, so that other nodes get the messages. */
const rescueFromDeadNodes = statement(`
  WITH pruned AS (DELETE FROM mpreg.owner WHERE seen < now() - interval '1 hour')
  UPDATE mpreg.message SET due = now()
  WHERE consumers = '{}' AND owner IN (SELECT id FROM mpreg.owner WHERE ${DEAD})`)

/** Marks this node as dead, and returns the messages that its subscribers had. */
const leave = statement<{ owner: string }>(`
  WITH gone AS (
    UPDATE mpreg.owner SET seen = now() - interval '${DEAD_SECONDS + 1} s'
    WHERE id = @owner)
  UPDATE mpreg.message SET owner = NULL, consumers = NULL, due = NULL
  WHERE owner = @owner AND consumers = '{}'`)

export interface HeartbeatsInit {
  /** This run of this node. */
  readonly owner: string
  /** Of the database, for people. */
  readonly place: string
  /** As others know the node. */
  node(): string
}

export class Heartbeats {
  readonly #query: Query
  readonly #wakes: Wakes
  readonly #init: HeartbeatsInit
  #timer: NodeJS.Timeout | undefined
  #succeededInARow = 0
  #succeededMs = 0
  #failedInARow = 0
  /** Why the latest heartbeats have failed; undefined: the database takes them. */
  outage: string | undefined

  constructor(query: Query, wakes: Wakes, init: HeartbeatsInit) {
    this.#query = query
    this.#wakes = wakes
    this.#init = init
  }

  start(): void {
    this.#timer = setInterval(() => void this.beat().catch((error) => this.#failed(error)), BEAT_MS)
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  async beat(): Promise<void> {
    const succeededBefore = this.#succeededInARow
    this.#succeededInARow = 0
    await this.#wakes.listen()
    void this.#wakes.check()
    const { node, owner } = this.#init
    const [owners] = await writeHeartbeat(this.#query, { owner, node: node() })
    this.#wakes.setNodeCount(1 + (owners?.count ?? 0))
    const isSteady = performance.now() - this.#succeededMs < GAP_MS_MAX
    this.#succeededMs = performance.now()
    this.#succeededInARow = isSteady ? succeededBefore + 1 : 1
    this.#failedInARow = 0
    this.outage = undefined
    // When the server comes back, the others need a moment to show that they live.
    if (this.#succeededInARow <= BEATS_BEFORE_VERDICT) return
    await rescueFromDeadNodes(this.#query, {})
    await this.#query(RESCUE_FROM_REPLICAS)
  }

  /** Never rejects: if it fails, the others miss this node's heartbeats. */
  async leave(): Promise<void> {
    await leave(this.#query, this.#init).catch(() => {})
  }

  #failed(error: unknown): void {
    if (++this.#failedInARow >= FAILED_BEATS_MIN)
      this.outage = failureOf(sharedError(error, this.#init.place)).message
  }
}
