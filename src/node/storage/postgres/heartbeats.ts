/**
 * Each run of a node writes a heartbeat every few seconds. When a node dies, other nodes redeliver
 * the messages that its handlers were processing.
 *
 * A node that cannot reach the database is not dead. It tells the nodes to which it is linked, and
 * they write its heartbeat together with their own.
 */

import { failureOf } from '../../../core/storage/errors.ts'
import { lookedUp } from '../../../core/storage/postgres/looked-up.ts'
import { asStorageError } from '../../../core/storage/postgres/postgres-error.ts'
import type { Query } from '../../../core/storage/postgres/query.ts'
import { DEAD_SECONDS } from '../../../core/storage/postgres/replicas.ts'
import { statement } from '../../../core/storage/postgres/statement.ts'
import { DELIVERED_AT } from '../../../jobs/storage/postgres/functions/fragments.ts'
import {
  EVENT_COLUMNS,
  EVENTS,
  jobsIn,
  keepStart,
} from '../../../jobs/storage/postgres/life-cycle.ts'
import {
  MOVED_COLUMNS,
  movedDeadline,
} from '../../../jobs/storage/postgres/statements/deliveries.ts'

const BEAT_MS = 3_000
/** A node asks for help if its heartbeat has not been written after this time. */
const LATE_MS = 1_000
/** After a longer gap between two heartbeats, the database may have been stalled for all nodes. */
const GAP_MS_MAX = 1.5 * BEAT_MS
/**
 * After such a gap, the other nodes get two heartbeats' time before any is declared dead. Timers
 * are not exact, so the limit is a little less.
 */
const STEADY_MS = 2 * BEAT_MS - 500
/**
 * The number of consecutive failed heartbeats that counts as an outage. A single failure may be due
 * to one broken connection.
 */
const FAILED_BEATS_MIN = 2
/**
 * A watch of this length sees a heartbeat of each running node. It spans more than two intervals.
 */
export const WATCH_MS = 7_000
export const WATCH_PAUSE_MS = 250
/** If the latest heartbeat is older, a node could hardly return during the watch. */
export const SILENT_SECONDS = 600
const IS_RECENT = `seen >= now() - interval '${DEAD_SECONDS} s'`

/** What a heartbeat finds. The lists have the ids of the runs of other nodes. */
export interface Roll {
  /** The server's time. Unlike the node's, it shows how long a statement was held up on its way. */
  readonly nowMs: number
  readonly live: readonly string[]
  readonly silent: readonly string[]
  /** The silent replicas that have not been declared dead yet. */
  readonly unended: readonly string[]
}

/**
 * Two nodes may write each other's heartbeats. Each locks its own row first and waits for no other,
 * so they cannot deadlock.
 */
const writeHeartbeat = statement<
  { owner: string; node: string; cutOff: readonly string[] },
  { roll: string }
>(`
  WITH mine AS (
    INSERT INTO mpreg.owner (id, node, seen)
    VALUES (@owner, @node, now())
    ON CONFLICT (id) DO UPDATE SET seen = now(), node = excluded.node
    RETURNING id),
  relayed AS (
    UPDATE mpreg.owner SET seen = now()
    WHERE id IN (
      SELECT id FROM mpreg.owner
      WHERE id = ANY (@cutOff::text[]) AND id <> @owner AND EXISTS (SELECT FROM mine)
      FOR UPDATE SKIP LOCKED)),
  others AS (
    SELECT id, ${IS_RECENT} OR id = ANY (@cutOff) AS is_live FROM mpreg.owner WHERE id <> @owner)
  SELECT json_build_object(
    'nowMs', (extract(epoch FROM now()) * 1000)::bigint,
    'live', ARRAY(SELECT id FROM others WHERE is_live),
    'silent', ARRAY(SELECT id FROM others WHERE NOT is_live),
    'unended', ARRAY(
      SELECT owner FROM mpreg.replica
      WHERE ended IS NULL AND owner <> @owner AND owner NOT IN (SELECT id FROM others WHERE is_live))
  )::text AS roll`)

/**
 * Declares these runs dead, unless they have returned while the statement waited. It ends the
 * deliveries to their subscribers, and to the consumers in the processes of replicas. Other
 * consumers keep their messages, because they can still acknowledge them through another node. An
 * overdue delivery without an owner is retried without the queue's back-off.
 *
 * The row of a dead run is kept for an hour, to show which node delivered which message.
 */
const rescue = statement<{ owners: readonly string[] }>(`
  WITH dead AS (
    SELECT id FROM unnest(@owners::text[]) AS given (id)
    WHERE NOT EXISTS (SELECT FROM mpreg.owner WHERE id = given.id AND ${IS_RECENT})),
  pruned AS (DELETE FROM mpreg.owner WHERE seen < now() - interval '1 hour'),
  pushed AS (
    UPDATE mpreg.message m SET ${movedDeadline('now()')}
    WHERE consumers = '{}' AND died IS NULL AND owner IN (SELECT id FROM dead)
    RETURNING ${MOVED_COLUMNS}),
  ended AS (
    UPDATE mpreg.replica SET ended = now()
    WHERE ended IS NULL AND owner IN (SELECT id FROM dead)
    RETURNING id, cluster),
  pulled AS (
    UPDATE mpreg.message m SET ${movedDeadline('now()')}, owner = NULL
    FROM ended JOIN mpreg.queue q USING (cluster)
    WHERE EXISTS (SELECT FROM ended)
      AND ${lookedUp('m.queue', 'q.number')} AND m.due IS NOT NULL AND m.died IS NULL
      AND starts_with(m.consumers[1], 'consumer_' || ended.id)
    RETURNING ${MOVED_COLUMNS})
  ${keepStart(jobsIn('(TABLE pushed UNION ALL TABLE pulled) moved'))}`)

/** Marks this node as dead, and requeues the messages that its subscribers were processing. */
const leave = statement<{ owner: string }>(`
  WITH gone AS (
    UPDATE mpreg.owner SET seen = now() - interval '${DEAD_SECONDS + 1} s'
    WHERE id = @owner),
  pushed AS MATERIALIZED (
    SELECT id, ${EVENT_COLUMNS}, consumers, detail, ${DELIVERED_AT} AS delivered
    FROM mpreg.message m
    WHERE owner = @owner AND consumers = '{}'
    FOR NO KEY UPDATE),
  requeued AS (${EVENTS.requeue(jobsIn('pushed'))})
  UPDATE mpreg.message SET owner = NULL, consumers = NULL, due = NULL
  WHERE id = ANY (ARRAY(SELECT id FROM pushed))`)

/** The id of the one row that shows when a worker without a node was last seen. */
export const LAST_WORKER = 'last worker'

/** A serverless worker is a new owner in each invocation, and too brief to run {@link rescue}. */
const erase = statement<{ owner: string; node: string }>(`
  WITH erased AS (
    DELETE FROM mpreg.owner
    WHERE id = @owner OR (seen < now() - interval '1 hour' AND id <> '${LAST_WORKER}'))
  INSERT INTO mpreg.owner (id, node, seen)
  VALUES ('${LAST_WORKER}', @node, now() - interval '${DEAD_SECONDS + 1} s')
  ON CONFLICT (id) DO UPDATE SET seen = excluded.seen, node = excluded.node`)

export interface HeartbeatsInit {
  /** Identifies the current run of this node. */
  readonly owner: string
  /** A human-readable description of the database. */
  readonly place: string
  /** Returns the name by which other nodes know this node. */
  node(): string
  /** Runs a statement on the reserved connection. It must not wait for the tables of queues. */
  readonly reserved: Query
  /**
   * Receives the ids of the runs of the other live nodes.
   * @param isSteady Whether all of them have had the time to write a heartbeat.
   */
  onOthers(owners: readonly string[], isSteady: boolean): void
  /** Called for each heartbeat that has failed or is late. */
  onCutOff(): void
}

export class Heartbeats {
  readonly #query: Query
  readonly #init: HeartbeatsInit
  #timer: NodeJS.Timeout | undefined
  /** The server's times of the latest heartbeat, and of the first one since the latest gap. */
  #latestMs = 0
  #steadySinceMs = 0
  #failedInARow = 0
  /** The runs that have asked for a heartbeat since this node last wrote one. */
  #cutOff = new Set<string>()
  /** The silent runs whose deliveries this node has ended. */
  #rescued = new Set<string>()
  #isRescuing = false
  /** The reason why the latest heartbeats failed, or undefined while the database accepts them. */
  outage: string | undefined
  /** Receives the server's time of each heartbeat. */
  onBeat: ((nowMs: number) => void) | undefined

  constructor(query: Query, init: HeartbeatsInit) {
    this.#query = query
    this.#init = init
  }

  start(): void {
    this.#timer = setInterval(() => void this.beat().catch((error) => this.#failed(error)), BEAT_MS)
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  /** Includes another run in the next heartbeat. */
  relay(owner: string): void {
    this.#cutOff.add(owner)
  }

  async beat(): Promise<void> {
    const roll = await this.#write()
    const gapMs = Math.abs(roll.nowMs - this.#latestMs)
    this.#latestMs = roll.nowMs
    this.onBeat?.(roll.nowMs)
    if (gapMs >= GAP_MS_MAX) this.#steadySinceMs = roll.nowMs
    this.#failedInARow = 0
    this.outage = undefined
    for (const id of roll.live) this.#rescued.delete(id)
    const isSteady = roll.nowMs - this.#steadySinceMs >= STEADY_MS
    if (isSteady || roll.live.length > 0) this.#init.onOthers(roll.live, isSteady)
    if (isSteady) await this.#rescue(roll)
  }

  /**
   * Marks this node as dead. It never rejects, because if the statement fails, the other nodes
   * notice the missing heartbeats instead.
   */
  async leave(): Promise<void> {
    await leave(this.#query, this.#init).catch(() => {})
  }

  /** Like {@link leave}, for a worker that is no node. It has no subscribers. */
  async erase(): Promise<void> {
    await erase(this.#query, { owner: this.#init.owner, node: this.#init.node() }).catch(() => {})
  }

  async #write(): Promise<Roll> {
    const { node, onCutOff, owner, reserved } = this.#init
    const cutOff = [...this.#cutOff]
    this.#cutOff = new Set()
    const late = setTimeout(() => this.#timer !== undefined && onCutOff(), LATE_MS).unref()
    const [row] = await writeHeartbeat(reserved, { owner, node: node(), cutOff })
    clearTimeout(late)
    return JSON.parse((row as { roll: string }).roll)
  }

  /**
   * The heartbeat has chosen the dead, because this statement can be held up for so long that every
   * node looks silent by then. If it fails, the next heartbeat tries again.
   */
  async #rescue({ silent, unended }: Roll): Promise<void> {
    if (this.#isRescuing) return
    const owners = [...new Set([...unended, ...silent.filter((id) => !this.#rescued.has(id))])]
    this.#isRescuing = true
    try {
      if (owners.length > 0) await rescue(this.#query, { owners })
      this.#rescued = new Set(silent)
    } catch {
      this.#rescued = new Set()
    } finally {
      this.#isRescuing = false
    }
  }

  #failed(error: unknown): void {
    if (++this.#failedInARow >= FAILED_BEATS_MIN)
      this.outage = failureOf(asStorageError(error, this.#init.place)).message
  }
}
