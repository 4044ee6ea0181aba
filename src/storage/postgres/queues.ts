/**
 * Queues in PostgreSQL, which several nodes serve. The store alone knows who has a message, until
 * when, and how often it was delivered: so any node can take an acknowledgement, and what a dead
 * node had goes to others.
 *
 * A message waits (`due` is null), is delayed (`due`, and no `consumers`), with a consumer (`due`,
 * and `consumers`), or dead (`died`). `consumers` is empty while subscribers of the node `owner`
 * have it. A message with `deliveries_max = 0` belongs to a cancelled job whose handler still runs.
 * It only holds its key, and is deleted when that delivery ends.
 */

import { createAdds } from './adds.ts'
import { createChoices } from './choices.ts'
import { gathered } from './gather.ts'
import { PostgresJobTables } from './jobs.ts'
import { adoptKeyless, heldKeys, removeSuperseded, waitingByKey } from './keys.ts'
import type { Query } from './query.ts'
import type {
  Claim,
  SharedChanges,
  SharedChoice,
  SharedDeliveries,
  SharedFailure,
  SharedHeld,
  SharedHeldKey,
  SharedKeyLimits,
  SharedLetter,
  SharedLetterNote,
  SharedMessage,
  SharedNote,
  SharedOutcome,
  SharedQueueState,
  SharedRemoved,
  SharedReplaced,
  SharedSchedule,
  SharedService,
  SharedWaiting,
} from './shared-queue-store.ts'
import { storableText } from './storable-text.ts'
import { createTakes, type Takes, WAITING } from './takes.ts'
import type { Wakes } from './wakes.ts'

/** Rows that one statement ends, so that none takes long. */
const AT_ONCE = 1_000
const PURGED_AT_ONCE = 10_000
const FORGOTTEN_AT_ONCE = 100_000
const SETTLED_AT_ONCE = 1_000
/** Who was served is counted by parts of the hour that is shown. */
const SERVED_SECONDS = 600
/**
 * Matches a message whose consumer still has time, even if no poll has ended a late delivery yet.
 * `coalesce` keeps the planner from searching by deadline instead of by name. The parameters are $1
 * queue, $2 message, $3 attempt, $4 consumer and $5 owner.
 */
const CLAIMED = `m.queue = $1 AND m.name = $2 AND m.consumers IS NOT NULL AND coalesce(m.due > now(), false) AND ($3::integer IS NULL OR m.attempt = $3)
  AND CASE WHEN $4::text IS NULL THEN m.consumers = '{}' AND m.owner = $5::text ELSE $4 = ANY (m.consumers) END`
/**
 * Stands where consumers do, for messages that an operator moves. Of a dead letter it is the
 * `reporter`, until the time in `reported`.
 */
const moverOf = (move: string): string => `(operator) ${move}`
/** A {@link SharedLetter}. */
const LETTER = `body, reason, detail, attempt AS attempts, to_json(consumers)::text AS consumers, extract(epoch FROM died)::float8 AS "diedAt"`
/** Dead letters that no operator moves. */
const FREE_LETTER =
  "died IS NOT NULL AND NOT (coalesce(starts_with(reporter, '(operator) '), false) AND reported > now())"
/**
 * Exponential, with half of it left to chance so that what failed together does not come back
 * together.
 */
const BACKOFF = `CASE WHEN (q.config::json->>'retry_backoff_seconds')::float8 > 0 THEN least((q.config::json->>'retry_backoff_max_seconds')::float8,
  (q.config::json->>'retry_backoff_seconds')::float8 * 2 ^ least(m.attempt - 1, 30)) * (0.5 + random() / 2) ELSE 0 END`

/**
 * @param chosen selects `id`, `deliveries_max`, whether it `dies`, why, and after which `wait` it
 *   is delivered again otherwise
 */
const failing = (chosen: string): string => `
  WITH f AS MATERIALIZED (${chosen}),
  cancelled AS (DELETE FROM mpreg.message m USING f WHERE m.id = f.id AND f.deliveries_max = 0 RETURNING m.queue, m.name),
  failed AS (UPDATE mpreg.message m SET owner = NULL, died = CASE WHEN f.dies THEN now() END, reason = CASE WHEN f.dies THEN f.reason END,
    detail = CASE WHEN f.dies THEN f.detail END, consumers = CASE WHEN f.dies THEN f.consumers END,
    due = CASE WHEN NOT f.dies AND f.wait > 0 THEN now() + f.wait * interval '1 s' END
    FROM f WHERE m.id = f.id AND f.deliveries_max > 0 RETURNING m.queue, m.name, f.dies, m.replace_key)
  SELECT queue, name AS id, dies AS "isDead", false AS "isCancelled", replace_key AS "replaceKey" FROM failed
  UNION ALL SELECT queue, name, false, true, NULL FROM cancelled`

/**
 * Messages whose time is over, of each queue.
 * @param which of them
 */
const overdue = (which: string): string => `mpreg.queue q CROSS JOIN LATERAL (
  SELECT id, attempt, deliveries_max, consumers FROM mpreg.message WHERE queue = q.number AND due <= now() AND ${which}
  LIMIT ${AT_ONCE} FOR UPDATE SKIP LOCKED) m`

/** A message whose delivery has ended without an acknowledgement. */
interface LeftFlight {
  readonly queue: number
  readonly replaceKey: string | null
}

export interface QueueTablesDeps {
  readonly query: Query
  readonly cluster: string
  /** This run of this node. */
  readonly owner: string
  /** As others know the node. */
  node(): string
  readonly wakes: Pick<Wakes, 'onWake' | 'wake'>
}

export type SharedQueueStore = Pick<PostgresQueueTables, keyof PostgresQueueTables>

export class PostgresQueueTables {
  readonly add: ReturnType<typeof createAdds>
  /**
   * What the nodes have decided: the first that is asked of a key decides, and for a minute the
   * others hear what it decided. The decisions of a group of keys depend on one another.
   */
  readonly choose: ReturnType<typeof createChoices>
  readonly take: Takes['take']
  readonly jobs: PostgresJobTables
  /** Other nodes hear that a queue may have something for their consumers. */
  readonly wake: Wakes['wake']
  /** Calls the listener with queues that other nodes woke. */
  readonly onWake: Wakes['onWake']
  readonly #deps: QueueTablesDeps
  readonly #keep: Takes['keep']
  #onReplaced: (replaced: readonly SharedReplaced[]) => void = () => {}
  readonly #remove: (
    call: readonly [queue: number, claim: Claim],
  ) => Promise<SharedRemoved | undefined>

  constructor(deps: QueueTablesDeps) {
    const { cluster, owner, query, wakes } = deps
    this.#deps = deps
    this.wake = wakes.wake
    this.onWake = wakes.onWake
    const { keep, take } = createTakes(query, owner)
    this.#keep = keep
    this.take = take
    this.add = createAdds(query, (replaced) => this.#onReplaced(replaced))
    this.jobs = new PostgresJobTables(query, cluster)
    this.choose = createChoices(query, `${encodeURIComponent(cluster)} `)
    this.#remove = gathered<readonly [queue: number, claim: Claim], SharedRemoved | undefined>({
      weightMax: SETTLED_AT_ONCE,
      weightOf: () => 1,
      run: async (claims) => {
        const removed = await this.#deps.query<SharedRemoved & { place: number }>(
          `DELETE FROM mpreg.message m
         USING unnest($1::integer[], $2::text[], $3::integer[], $4::text[]) WITH ORDINALITY AS c (queue, name, attempt, consumer, place)
         WHERE m.queue = c.queue AND m.name = c.name AND m.consumers IS NOT NULL AND coalesce(m.due > now(), false) AND (c.attempt IS NULL OR m.attempt = c.attempt)
           AND CASE WHEN c.consumer IS NULL THEN m.consumers = '{}' AND m.owner = $5::text ELSE c.consumer = ANY (m.consumers) END
         RETURNING place, m.key IS NOT NULL AS "hasKey",
           1000 * extract(epoch FROM now() - m.due + CASE WHEN m.consumers = '{}' THEN m.pushed_for ELSE m.pulled_for END * interval '1 s')::float8 AS ms`,
          [
            claims.map(([queue]) => queue),
            claims.map(([, { id }]) => id),
            claims.map(([, { attempt }]) => attempt ?? null),
            claims.map(([, { consumer }]) => consumer ?? null),
            this.#deps.owner,
          ],
        )
        const byPlace = new Map(removed.map((one) => [one.place, one]))
        return claims.map((_, index) => byPlace.get(index + 1))
      },
    })
  }

  /** Sets the listener for messages that this node has removed for newer ones with their key. */
  onReplaced(listener: (replaced: readonly SharedReplaced[]) => void): void {
    this.#onReplaced = listener
  }

  /** See {@link adoptKeyless}. */
  adoptKeyless(queue: number): Promise<void> {
    return adoptKeyless(this.#deps.query, queue)
  }

  /** See {@link waitingByKey}. */
  waitingByKey(
    queue: number,
    keys: readonly string[],
    max: number,
  ): Promise<ReadonlyMap<string, number>> {
    return waitingByKey(this.#deps.query, queue, keys, max)
  }

  /** Returns the ids of the recent messages that have these fingerprints or repeat keys. */
  async knownSends(queue: number, texts: readonly string[]): Promise<ReadonlyMap<string, string>> {
    if (texts.length === 0) return new Map()
    const rows = await this.#deps.query<{ text: string; message: string }>(
      `SELECT f.text, f.message FROM unnest($2::text[]) AS k (text), LATERAL (
         SELECT * FROM mpreg.fingerprint WHERE queue = $1 AND text = k.text LIMIT 1) f
       WHERE f.ends > now()`,
      [queue, texts],
    )
    return new Map(rows.map(({ message, text }) => [text, message]))
  }

  /** See {@link heldKeys}. */
  heldKeys(queue: number, limits: SharedKeyLimits, max: number): Promise<readonly SharedHeldKey[]> {
    return heldKeys(this.#deps.query, queue, limits, max)
  }

  /**
   * The queues of the cluster, in the order they were made.
   * @param queue only this one
   */
  async list(queue?: number): Promise<readonly SharedQueueState[]> {
    const found = await this.#deps.query<SharedQueueState>(
      `SELECT number, id::text AS id, name, config, first_config AS "firstConfig", paused AS "isPaused", routes::text AS routes, shares::text AS shares, taken AS "inFlight", delayed,
           delayed + (SELECT count(*) FROM mpreg.message WHERE queue = q.number AND ${WAITING}) AS waiting,
           (SELECT count(*) FROM mpreg.message WHERE queue = q.number AND died IS NOT NULL) AS dead,
           (SELECT coalesce(json_agg(json_build_object('name', s.name, 'dueMs', due, 'body', body) ORDER BY s.name), '[]')::text
             FROM mpreg.schedule s WHERE queue = q.number) AS schedules,
           extract(epoch FROM clock_timestamp())::float8 * 1000 AS "nowMs"
         FROM mpreg.queue q, LATERAL (SELECT count(consumers) AS taken, count(*) - count(consumers) AS delayed FROM mpreg.message
           WHERE queue = q.number AND due IS NOT NULL) timed
         WHERE cluster = $1 AND ($2::integer IS NULL OR number = $2) ORDER BY number`,
      [this.#deps.cluster, queue ?? null],
    )
    if (queue === undefined) this.#keep(new Set(found.map(({ number }) => number)))
    return found
  }

  /** False when the name is taken. */
  define(name: string, config: string): Promise<boolean> {
    const sql =
      'INSERT INTO mpreg.queue (cluster, name, config) VALUES ($1, $2, $3) ON CONFLICT DO NOTHING RETURNING number'
    return this.#isOne(sql, [this.#deps.cluster, name, config])
  }

  /** Replaces the options of a queue. Resolves with false if they are no longer `expected`. */
  redefine(queue: number, expected: string, config: string): Promise<boolean> {
    const sql =
      'UPDATE mpreg.queue SET config = $3 WHERE number = $1 AND config = $2 RETURNING number'
    return this.#isOne(sql, [queue, expected, config])
  }

  /** Ends a queue with all it has; false when there is none. */
  drop(name: string): Promise<boolean> {
    const sql = 'DELETE FROM mpreg.queue WHERE cluster = $1 AND name = $2 RETURNING number'
    return this.#isOne(sql, [this.#deps.cluster, name])
  }

  /** A paused queue hands out nothing, to no node. */
  async pause(queue: number, isPaused: boolean): Promise<void> {
    const sql = 'UPDATE mpreg.queue SET paused = $2 WHERE number = $1'
    await this.#deps.query(sql, [queue, isPaused])
  }

  /**
   * @param guarantee null: the topics are routed there no more
   * @param share JSON; null: the queue shares them with no other one
   * @returns whether there is such a queue, or was such a route
   */
  route(
    queue: number,
    pattern: string,
    guarantee: string | null,
    share: string | null,
  ): Promise<boolean> {
    return this.#isOne(
      `UPDATE mpreg.queue SET routes = CASE WHEN $3::text IS NULL THEN routes - $2::text ELSE routes || jsonb_build_object($2::text, $3::text) END,
           shares = CASE WHEN $4::text IS NULL THEN shares - $2::text ELSE shares || jsonb_build_object($2::text, $4::jsonb) END
         WHERE number = $1 AND ($3::text IS NOT NULL OR routes ? $2::text) RETURNING number`,
      [queue, pattern, guarantee, share],
    )
  }

  /**
   * Stores a schedule in place of one of the same name. An unchanged schedule keeps its due time,
   * because every replica that starts declares it again, and must neither skip nor repeat a tick.
   */
  async schedule(queue: number, { body, dueMs, name }: SharedSchedule): Promise<void> {
    const sql = `INSERT INTO mpreg.schedule VALUES ($1, $2, $3, $4)
        ON CONFLICT (queue, name) DO UPDATE SET due = excluded.due, body = excluded.body
        WHERE schedule.body <> excluded.body`
    await this.#deps.query(sql, [queue, name, dueMs, body])
  }

  /** False when there is none. */
  unschedule(queue: number, name: string): Promise<boolean> {
    const sql = 'DELETE FROM mpreg.schedule WHERE queue = $1 AND name = $2 RETURNING name'
    return this.#isOne(sql, [queue, name])
  }

  isDue(queue: number, name: string, dueMs: number): Promise<boolean> {
    const sql = 'SELECT name FROM mpreg.schedule WHERE queue = $1 AND name = $2 AND due = $3'
    return this.#isOne(sql, [queue, name, dueMs])
  }

  /**
   * The message of that time is sent. Does nothing when another node said so.
   * @param nextMs undefined: there is no other time
   */
  async advance(
    queue: number,
    name: string,
    dueMs: number,
    nextMs: number | undefined,
  ): Promise<void> {
    const which = 'WHERE queue = $1 AND name = $2 AND due = $3'
    const values = [queue, name, dueMs]
    if (nextMs === undefined) await this.#deps.query(`DELETE FROM mpreg.schedule ${which}`, values)
    else await this.#deps.query(`UPDATE mpreg.schedule SET due = $4 ${which}`, [...values, nextMs])
  }

  /** As if they had not been taken. */
  async giveBack(queue: number, messageIds: readonly string[]): Promise<void> {
    await this.#deps.query(
      `UPDATE mpreg.message SET attempt = attempt - 1, owner = NULL, consumers = NULL, due = NULL
         WHERE queue = $1 AND name = ANY ($2::text[]) AND consumers IS NOT NULL AND died IS NULL AND deliveries_max > 0`,
      [queue, messageIds],
    )
  }

  /** As {@link giveBack}, for a consumer. Returns false if it no longer has the message. */
  async release(queue: number, claim: Claim): Promise<boolean> {
    const released = await this.#deps.query<LeftFlight>(
      `UPDATE mpreg.message m SET attempt = attempt - 1, owner = NULL, consumers = NULL, due = NULL
         WHERE ${CLAIMED} AND m.deliveries_max > 0 RETURNING m.queue, m.replace_key AS "replaceKey"`,
      this.#claimValues(claim, queue),
    )
    await this.#removeReplaced(released)
    return released.length === 1
  }

  /** Removes those of the messages that were replaced in flight. If it fails, a poll does it. */
  async #removeReplaced(left: readonly LeftFlight[]): Promise<void> {
    const keyed = left.filter(({ replaceKey }) => replaceKey !== null)
    if (keyed.length === 0) return
    const queues = keyed.map(({ queue }) => queue)
    const keys = keyed.map(({ replaceKey }) => replaceKey as string)
    this.#onReplaced(await removeSuperseded(this.#deps.query, { queues, keys }).catch(() => []))
  }

  /** The message is done with. Undefined: the consumer has it no more. */
  remove(queue: number, claim: Claim): Promise<SharedRemoved | undefined> {
    return this.#remove([queue, claim])
  }

  /**
   * The consumer has more time from now on, and never less than it had.
   * @param seconds undefined: as for its delivery.
   * @returns false: it has it no more
   */
  extend(queue: number, claim: Claim, seconds: number | undefined): Promise<boolean> {
    return this.#isOne(
      `UPDATE mpreg.message m
         SET due = greatest(m.due, now() + coalesce($6::float8, CASE WHEN m.consumers = '{}' THEN m.pushed_for ELSE m.pulled_for END) * interval '1 s')
         WHERE ${CLAIMED} RETURNING m.id`,
      [...this.#claimValues(claim, queue), seconds ?? null],
    )
  }

  /** Messages that a consumer has. `isLast`: there is no further delivery. */
  heldBy(queue: number, consumer: string, max: number): Promise<readonly SharedHeld[]> {
    return this.#deps.query<SharedHeld>(
      `SELECT name AS id, attempt, attempt >= deliveries_max AS "isLast" FROM mpreg.message
         WHERE queue = $1 AND due IS NOT NULL AND $2::text = ANY (consumers) AND died IS NULL ORDER BY due LIMIT $3`,
      [queue, consumer, max],
    )
  }

  /**
   * Notes how far a consumer is, until the message is acknowledged or returns.
   * @returns false: it has it no more
   */
  note(queue: number, claim: Claim, consumer: string, progress: string): Promise<boolean> {
    return this.#isOne(
      `UPDATE mpreg.message m SET progress = $7::text, reporter = $6::text, reported = clock_timestamp() WHERE ${CLAIMED} RETURNING m.id`,
      [...this.#claimValues(claim, queue), consumer, storableText(progress)],
    )
  }

  /** The latest notes, the newest last. */
  async notes(queue: number, max: number): Promise<readonly SharedNote[]> {
    const latest = await this.#deps.query<SharedNote>(
      `SELECT name AS id, reporter AS consumer, attempt, progress, extract(epoch FROM reported)::float8 AS "reportedAt" FROM mpreg.message
         WHERE queue = $1 AND due IS NOT NULL AND consumers IS NOT NULL AND progress IS NOT NULL ORDER BY reported DESC LIMIT $2`,
      [queue, max],
    )
    return latest.reverse()
  }

  /** The delivery failed. Undefined: the consumer has it no more. */
  async fail(
    queue: number,
    claim: Claim,
    { consumers, delaySeconds, detail, reason, requeue }: SharedFailure,
  ): Promise<SharedOutcome | undefined> {
    const values = [requeue, reason, storableText(detail), consumers ?? null, delaySeconds ?? null]
    const failed = await this.#deps.query<SharedOutcome & LeftFlight>(
      failing(
        `SELECT m.id, m.deliveries_max, NOT $6::boolean OR m.attempt >= m.deliveries_max AS dies, $7::text AS reason, $8::text AS detail,
             coalesce($9::text[], m.consumers) AS consumers, coalesce($10::float8, ${BACKOFF}) AS wait
           FROM mpreg.message m JOIN mpreg.queue q ON q.number = m.queue WHERE ${CLAIMED} FOR UPDATE OF m`,
      ),
      [...this.#claimValues(claim, queue), ...values],
    )
    await this.#removeReplaced(failed)
    return failed.map(({ replaceKey: _, ...outcome }) => outcome)[0]
  }

  /** Ends delays that are over, and deliveries that nobody acknowledged in time. */
  async tend(): Promise<SharedChanges> {
    // First, so that none of them becomes ready.
    this.#onReplaced(await removeSuperseded(this.#deps.query))
    const [failed, ready] = await Promise.all([
      this.#deps.query<SharedOutcome & LeftFlight>(
        failing(
          `SELECT m.id, m.deliveries_max, m.attempt >= m.deliveries_max AS dies, 'Max retries exceeded' AS reason, 'nobody acknowledged it in time' AS detail,
               m.consumers, ${BACKOFF} AS wait FROM ${overdue('consumers IS NOT NULL')}`,
        ),
      ),
      this.#deps.query<{ queue: number }>(
        `UPDATE mpreg.message SET due = NULL WHERE id IN (SELECT m.id FROM ${overdue('consumers IS NULL')}) RETURNING queue`,
      ),
    ])
    await this.#removeReplaced(failed)
    return { failed, ready: [...new Set(ready.map(({ queue }) => queue))] }
  }

  /**
   * Removes messages that wait longer than they may.
   * @returns how many
   */
  async expire(queue: number, lifetimeSeconds: number): Promise<number> {
    const sql = `DELETE FROM mpreg.message WHERE id = ANY (ARRAY(
      SELECT id FROM mpreg.message
      WHERE queue = $1 AND (${WAITING} OR due IS NOT NULL AND consumers IS NULL)
        AND sent <= now() - $2::float8 * interval '1 s'
      LIMIT ${AT_ONCE} FOR UPDATE SKIP LOCKED)) RETURNING id`
    return (await this.#deps.query(sql, [queue, lifetimeSeconds])).length
  }

  /** What waits, in the order of delivery; what is delayed comes last. */
  peek(queue: number, max: number): Promise<readonly SharedWaiting[]> {
    return this.#deps.query<SharedWaiting>(
      `SELECT body, attempt AS attempts, extract(epoch FROM due)::float8 AS "readyAt" FROM (
           (SELECT id, rank, due, attempt, body FROM mpreg.message WHERE queue = $1 AND ${WAITING} ORDER BY rank DESC, id LIMIT $2)
           UNION ALL
           (SELECT id, 0, due, attempt, body FROM mpreg.message WHERE queue = $1 AND due IS NOT NULL AND consumers IS NULL ORDER BY due, id LIMIT $2)
         ) waiting ORDER BY due NULLS FIRST, rank DESC, id LIMIT $2`,
      [queue, max],
    )
  }

  /**
   * Removes all that waits, delayed or not.
   * @param sentUntil Unix seconds; undefined: whenever it was sent.
   * @returns how many
   */
  async purge(queue: number, sentUntil?: number): Promise<number> {
    let purged = 0
    for (const which of [WAITING, 'due IS NOT NULL AND consumers IS NULL']) {
      const sql = `WITH gone AS (DELETE FROM mpreg.message WHERE id IN (SELECT id FROM mpreg.message WHERE queue = $1 AND ${which}
          AND ($2::float8 IS NULL OR sent <= to_timestamp($2)) LIMIT ${PURGED_AT_ONCE} FOR UPDATE SKIP LOCKED) RETURNING id) SELECT count(*) AS count FROM gone`
      let count: number
      do {
        count =
          (await this.#deps.query<{ count: number }>(sql, [queue, sentUntil ?? null]))[0]?.count ??
          0
        purged += count
      } while (count === PURGED_AT_ONCE)
    }
    return purged
  }

  /**
   * The one that died first comes first.
   * @param max null: all.
   * @param messageIds undefined: any
   */
  letters(
    queue: number,
    max: number | null,
    messageIds?: readonly string[],
  ): Promise<readonly SharedLetter[]> {
    return this.#deps.query<SharedLetter>(
      `SELECT ${LETTER} FROM mpreg.message
         WHERE queue = $1 AND died IS NOT NULL AND ($3::text[] IS NULL OR name = ANY ($3)) ORDER BY died, id LIMIT $2`,
      [queue, max, messageIds ?? null],
    )
  }

  /** The same without what was sent. */
  letterNotes(queue: number): Promise<readonly SharedLetterNote[]> {
    return this.#deps.query<SharedLetterNote>(
      `SELECT name AS id, reason, detail, extract(epoch FROM died)::float8 AS "diedAt" FROM mpreg.message
         WHERE queue = $1 AND died IS NOT NULL ORDER BY died, id`,
      [queue],
    )
  }

  /** @returns how many there were */
  async removeLetters(queue: number, messageIds: readonly string[]): Promise<number> {
    const sql = `DELETE FROM mpreg.message WHERE queue = $1 AND name = ANY ($2::text[]) AND ${FREE_LETTER} RETURNING id`
    return (await this.#deps.query(sql, [queue, messageIds])).length
  }

  /**
   * Reserves dead letters for a move, for a while: no other move, at whatever node, gets them.
   * @returns those that were free, or had been reserved for the same move
   */
  reserveLetters(
    queue: number,
    move: string,
    messageIds: readonly string[],
    seconds: number,
  ): Promise<readonly SharedLetter[]> {
    return this.#deps.query<SharedLetter>(
      `WITH reserved AS (UPDATE mpreg.message SET reporter = $3::text, reported = now() + $4::float8 * interval '1 s'
           WHERE queue = $1 AND name = ANY ($2::text[]) AND died IS NOT NULL AND (reporter = $3 OR ${FREE_LETTER})
           RETURNING ${LETTER}, died, id)
         SELECT * FROM reserved ORDER BY died, id`,
      [queue, messageIds, moverOf(move), seconds],
    )
  }

  /**
   * Ends {@link reserveLetters}.
   * @param isRemoved false: they are dead letters as before
   */
  async settleLetters(
    queue: number,
    move: string,
    messageIds: readonly string[],
    isRemoved: boolean,
  ): Promise<void> {
    const which =
      'queue = $1 AND name = ANY ($2::text[]) AND died IS NOT NULL AND reporter = $3::text'
    await this.#deps.query(
      isRemoved
        ? `DELETE FROM mpreg.message WHERE ${which}`
        : `UPDATE mpreg.message SET reporter = NULL, reported = NULL WHERE ${which}`,
      [queue, messageIds, moverOf(move)],
    )
  }

  /** Adds a dead letter of another queue. Does nothing if it is there already. */
  async addLetter(
    queue: number,
    message: SharedMessage,
    { attempts, consumers, detail, diedAt, reason }: Omit<SharedLetter, 'body'>,
  ): Promise<void> {
    const { body, deliveriesMax, id, key, pulledSeconds, pushedSeconds, rank, topic } = message
    await this.#deps.query(
      `INSERT INTO mpreg.message (queue, name, topic, rank, key, body, deliveries_max, pulled_for, pushed_for, attempt, reason, detail, consumers, died,
           fair_key)
         VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, ARRAY(SELECT json_array_elements_text($13::json)), to_timestamp($14::float8), $15)
         ON CONFLICT (queue, name) DO NOTHING`,
      [
        ...[queue, id, topic, rank, key, body, deliveriesMax, pulledSeconds, pushedSeconds],
        ...[attempts, reason, storableText(detail), consumers, diedAt, message.fairKey ?? null],
      ],
    )
  }

  /**
   * Removes messages that wait, delayed or not.
   * @returns how many did
   */
  async removeWaiting(queue: number, messageIds: readonly string[]): Promise<number> {
    const sql = `DELETE FROM mpreg.message WHERE queue = $1 AND name = ANY ($2::text[]) AND died IS NULL AND consumers IS NULL
      RETURNING id`
    return (await this.#deps.query(sql, [queue, messageIds])).length
  }

  /**
   * Reserves messages that wait for a move, for a while: as if a consumer had them, also those of a
   * paused queue.
   * @returns their bodies, in the order of delivery
   */
  async reserve(
    queue: number,
    max: number,
    { idEnd, ids, move, sentUntil }: SharedChoice,
    seconds: number,
  ): Promise<readonly string[]> {
    const found = await this.#deps.query<{ body: string }>(
      `WITH chosen AS (SELECT id FROM mpreg.message WHERE queue = $1 AND ${WAITING} AND sent <= to_timestamp($3::float8)
           AND ($4::text[] IS NULL OR name = ANY ($4)) AND right(name, length($6::text)) = $6 ORDER BY rank DESC, id LIMIT $2 FOR UPDATE SKIP LOCKED),
         reserved AS (UPDATE mpreg.message m SET consumers = ARRAY[$7::text], due = now() + $5::float8 * interval '1 s'
           FROM chosen c WHERE m.id = c.id RETURNING m.id, m.rank, m.body)
         SELECT body FROM reserved ORDER BY rank DESC, id`,
      [queue, max, sentUntil, ids ?? null, seconds, idEnd, moverOf(move)],
    )
    return found.map(({ body }) => body)
  }

  /**
   * What {@link reserve} has reserved for a move that has not settled it, for a while longer.
   * @returns as that
   */
  async reservedFor(queue: number, move: string, seconds: number): Promise<readonly string[]> {
    const found = await this.#deps.query<{ body: string }>(
      `WITH reserved AS (UPDATE mpreg.message SET due = now() + $3::float8 * interval '1 s'
           WHERE queue = $1 AND due IS NOT NULL AND died IS NULL AND consumers = ARRAY[$2::text] RETURNING id, rank, body)
         SELECT body FROM reserved ORDER BY rank DESC, id`,
      [queue, moverOf(move), seconds],
    )
    return found.map(({ body }) => body)
  }

  /**
   * Ends {@link reserve}.
   * @param isRemoved false: they wait again
   */
  async settleReserved(
    queue: number,
    move: string,
    messageIds: readonly string[],
    isRemoved: boolean,
  ): Promise<void> {
    const which = `queue = $1 AND name = ANY ($2::text[]) AND died IS NULL AND consumers = ARRAY[$3::text]`
    await this.#deps.query(
      isRemoved
        ? `DELETE FROM mpreg.message WHERE ${which}`
        : `UPDATE mpreg.message SET consumers = NULL, due = NULL WHERE ${which}`,
      [queue, messageIds, moverOf(move)],
    )
  }

  /**
   * Drops the oldest.
   * @returns how many
   */
  async trimLetters(queue: number, kept: number): Promise<number> {
    const sql = `DELETE FROM mpreg.message WHERE id IN (SELECT id FROM mpreg.message WHERE queue = $1 AND died IS NOT NULL
        ORDER BY died DESC, id DESC OFFSET $2 FOR UPDATE SKIP LOCKED) RETURNING id`
    return (await this.#deps.query(sql, [queue, kept])).length
  }

  /**
   * Dead letters become messages again, as if newly sent. They replace no other message.
   * @param messageIds undefined: all.
   * @returns how many
   */
  async redrive(
    queue: number,
    max: number,
    messageIds: readonly string[] | undefined,
  ): Promise<number> {
    const sql = `
      WITH chosen AS MATERIALIZED (
        SELECT id FROM mpreg.message
        WHERE queue = $1 AND ${FREE_LETTER} AND NOT is_replaced
          AND ($3::text[] IS NULL OR name = ANY ($3))
        ORDER BY died, id LIMIT $2 FOR UPDATE SKIP LOCKED),
      back AS MATERIALIZED (SELECT id, nextval('mpreg.message_id_seq') AS new_id FROM chosen)
      UPDATE mpreg.message m
      SET id = back.new_id, first_id = coalesce(m.first_id, m.id), sent = now(), attempt = 0,
          died = NULL, reason = NULL, detail = NULL, consumers = NULL,
          rank = CASE (SELECT config::json->>'queue_type' FROM mpreg.queue WHERE number = $1)
            WHEN 'priority' THEN coalesce(mpreg.message_option(m.body, 'priority'), 0) ELSE 0 END
      FROM back WHERE m.id = back.id RETURNING m.id`
    return (await this.#deps.query(sql, [queue, max, messageIds ?? null])).length
  }

  /** Forgets fingerprints, deliveries and rates of keys whose time is over. */
  async tidy(): Promise<void> {
    await this.#deps.query("DELETE FROM mpreg.served WHERE since < now() - interval '1 hour'")
    await this.#deps.query(
      `DELETE FROM mpreg.key_pace WHERE (queue, key) IN (SELECT p.queue, key FROM mpreg.queue q JOIN mpreg.key_pace p ON p.queue + 0 = q.number
           WHERE p.paced < now() - interval '1 s' LIMIT ${FORGOTTEN_AT_ONCE} FOR UPDATE OF p SKIP LOCKED)`,
    )
    await this.#deps.query(
      `DELETE FROM mpreg.fingerprint WHERE (queue, text) IN (SELECT queue, text FROM mpreg.fingerprint WHERE ends <= now()
           LIMIT ${FORGOTTEN_AT_ONCE} FOR UPDATE SKIP LOCKED)`,
    )
  }

  /**
   * Adds what this node has delivered since it last did.
   * @returns who was served in the last hour by any node, and who has messages now
   */
  async served(deliveries: readonly SharedDeliveries[]): Promise<readonly SharedService[]> {
    if (deliveries.length > 0) {
      await this.#deps.query(
        `INSERT INTO mpreg.served AS s (queue, node, consumer, since, taken)
           SELECT number, $1, consumer, to_timestamp(floor(extract(epoch FROM now()) / ${SERVED_SECONDS}) * ${SERVED_SECONDS}), taken
           FROM unnest($2::integer[], $3::text[], $4::bigint[]) AS d (queue, consumer, taken) JOIN mpreg.queue ON number = d.queue
           ON CONFLICT (queue, node, consumer, since) DO UPDATE SET taken = s.taken + excluded.taken`,
        [
          this.#deps.node(),
          deliveries.map(({ queue }) => queue),
          deliveries.map(({ consumer }) => consumer),
          deliveries.map(({ taken }) => taken),
        ],
      )
    }
    return this.#deps.query<SharedService>(
      `SELECT queue, node, consumer, sum(taken)::bigint AS taken, sum(held)::bigint AS "inFlight" FROM (
           SELECT s.queue, node, consumer, taken, 0 AS held FROM mpreg.served s JOIN mpreg.queue ON number = s.queue WHERE cluster = $1
           UNION ALL
           SELECT m.queue, coalesce(node, ''), coalesce(consumers[1], ''), 0, 1 FROM mpreg.queue JOIN mpreg.message m ON m.queue = number
             LEFT JOIN mpreg.owner ON owner.id = m.owner WHERE cluster = $1 AND due IS NOT NULL AND consumers IS NOT NULL
         ) service GROUP BY queue, node, consumer ORDER BY queue, taken DESC, node, consumer`,
      [this.#deps.cluster],
    )
  }

  #claimValues({ attempt, consumer, id }: Claim, queue: number): unknown[] {
    return [queue, id, attempt ?? null, consumer ?? null, this.#deps.owner]
  }

  async #isOne(sql: string, values: readonly unknown[]): Promise<boolean> {
    return (await this.#deps.query(sql, values)).length === 1
  }
}
