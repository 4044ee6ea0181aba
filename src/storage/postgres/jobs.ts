/**
 * What nodes read and change of the records of jobs. Changes that follow from their messages are
 * made by the triggers of job-schema.ts.
 */
import { UNBLOCKED } from './job-schema.ts'
import type { Query } from './query.ts'
import type { Claim } from './shared-queue-store.ts'
import { storableText } from './storable-text.ts'

export interface SharedJob {
  readonly id: string
  /** `blocked`, `waiting`, `running`, or how it has ended. */
  readonly state: string
  readonly attempts: number
  /** JSON: a list of texts. */
  readonly progress: string
  readonly progressCount: number
  /** JSON text. */
  readonly result: string | null
  /** Of a job that became a dead letter, its `detail`. */
  readonly error: string | null
  /** Why it became a dead letter. */
  readonly reason: string | null
  /** JSON text; null: it is not blocked. */
  readonly after: string | null
  /** JSON: an object whose keys are the places in `after` whose result has come. */
  readonly completed: string
}

/** JSON texts. */
export interface SharedBlockedJob {
  readonly after: string
  readonly message: string
}

/** JSON texts, by their place in `after`. */
type Results = Readonly<Record<number, string>>

export interface SharedJobCounts {
  readonly queue: number
  readonly blocked: number
  /** Outcomes. */
  readonly kept: number
  /** Outcomes that this call has dropped before their time. */
  readonly dropped: number
}

/** Of the outcomes of each queue. */
export interface SharedJobLimits {
  readonly seconds: number
  readonly countMax: number
  readonly charactersMax: number
}

/** $1 queue, $2 ids */
const JOBS = `mpreg.job j LEFT JOIN mpreg.message m ON j.state = 'queued' AND m.queue = j.queue AND m.name = j.name
  WHERE j.queue = $1 AND j.name = ANY ($2::text[])`
const STATE = `CASE WHEN j.state <> 'queued' THEN j.state WHEN m.consumers IS NULL THEN 'waiting' ELSE 'running' END`
const ATTEMPTS = 'coalesce(m.attempt, j.attempts)'
/** $1 queue, $2 id */
const BLOCKED = "queue = $1 AND name = $2 AND state = 'blocked'"

export class PostgresJobTables {
  readonly #query: Query
  readonly #cluster: string

  constructor(query: Query, cluster: string) {
    this.#query = query
    this.#cluster = cluster
  }

  /** Those that are known, in no order. */
  read(queue: number, ids: readonly string[]): Promise<readonly SharedJob[]> {
    return this.#query<SharedJob>(
      `SELECT j.name AS id, ${STATE} AS state, ${ATTEMPTS} AS attempts, to_json(j.progress)::text AS progress, progress_count AS "progressCount",
           result, error, j.reason, after, (SELECT coalesce(json_object_agg(place, ''), '{}')::text FROM jsonb_object_keys(results) AS place) AS completed
         FROM ${JOBS}`,
      [queue, ids],
    )
  }

  /** A text for each known job, which changes when the job does. */
  versions(queue: number, ids: readonly string[]): Promise<{ id: string; version: string }[]> {
    const sql = `SELECT j.name AS id, concat_ws(' ', ${STATE}, ${ATTEMPTS}, progress_count) AS version FROM ${JOBS}`
    return this.#query(sql, [queue, ids])
  }

  /**
   * Stores the result of an attempt, if the consumer has the message. It becomes the outcome when
   * that attempt is acknowledged.
   */
  async offerResult(queue: number, claim: Claim, result: string): Promise<void> {
    await this.#query(
      `UPDATE mpreg.job j SET result = $5, attempts = m.attempt FROM mpreg.message m
         WHERE j.queue = $1 AND j.name = $2 AND j.state = 'queued' AND m.queue = $1 AND m.name = $2 AND m.died IS NULL
           AND ($3::integer IS NULL OR m.attempt = $3) AND ($4::text = ANY (m.consumers) OR m.consumers = '{}')`,
      [queue, claim.id, claim.attempt ?? null, claim.consumer ?? null, result],
    )
  }

  /**
   * @param kept of the latest reports.
   * @returns false: the message is no job
   */
  async addProgress(queue: number, id: string, text: string, kept: number): Promise<boolean> {
    const sql = `UPDATE mpreg.job SET progress = progress[greatest(1, cardinality(progress) + 2 - $4::integer):] || $3::text,
        progress_count = progress_count + 1 WHERE queue = $1 AND name = $2 AND state = 'queued' RETURNING name`
    return (await this.#query(sql, [queue, id, storableText(text), kept])).length > 0
  }

  /**
   * Removes the message of a job, whoever has it. It locks the message before the record, as the
   * triggers do. A running message with a key stays without further deliveries, so that it holds
   * the key until its handler has ended.
   * @returns false: there is none
   */
  async cancelQueued(queue: number, id: string, reason: string): Promise<boolean> {
    const cancelled = await this.#query(
      `WITH found AS MATERIALIZED (SELECT id, consumers IS NOT NULL AND NOT starts_with(coalesce(consumers[1], ''), '(operator) ')
             AND (key IS NOT NULL OR coalesce(fair_key, '') <> '') AS holds_key
           FROM mpreg.message WHERE queue = $1 AND name = $2 AND died IS NULL AND deliveries_max > 0
             AND EXISTS (SELECT FROM mpreg.job WHERE queue = $1 AND name = $2 AND state = 'queued') FOR UPDATE),
         deleted AS (DELETE FROM mpreg.message m USING found f WHERE m.id = f.id AND NOT holds_key RETURNING attempt),
         held AS (UPDATE mpreg.message m SET deliveries_max = 0 FROM found f WHERE m.id = f.id AND holds_key RETURNING attempt),
         gone AS (SELECT attempt FROM deleted UNION ALL SELECT attempt FROM held)
         UPDATE mpreg.job SET state = 'cancelled', ended = now(), attempts = gone.attempt, result = NULL, error = $3 FROM gone
         WHERE queue = $1 AND name = $2 RETURNING name`,
      [queue, id, storableText(reason)],
    )
    return cancelled.length > 0
  }

  // --- jobs that wait for others ---

  /** False when a job has that id. */
  async block(
    queue: number,
    id: string,
    job: SharedBlockedJob,
    results: Results,
  ): Promise<boolean> {
    const sql = `INSERT INTO mpreg.job (queue, name, state, message, after, results) VALUES ($1, $2, 'blocked', $3, $4, $5::jsonb)
        ON CONFLICT DO NOTHING RETURNING name`
    const values = [queue, id, job.message, job.after, JSON.stringify(results)]
    return (await this.#query(sql, values)).length > 0
  }

  async blocked(
    queue: number,
    id: string,
  ): Promise<(SharedBlockedJob & { readonly results: Results }) | undefined> {
    const sql = `SELECT message, after, results::text FROM mpreg.job WHERE ${BLOCKED}`
    const [found] = await this.#query<SharedBlockedJob & { results: string }>(sql, [queue, id])
    return found && { ...found, results: JSON.parse(found.results) as Results }
  }

  /** The oldest first. */
  async blockedIds(queue: number): Promise<string[]> {
    const sql =
      "SELECT name FROM mpreg.job WHERE queue = $1 AND state = 'blocked' ORDER BY submitted"
    return (await this.#query<{ name: string }>(sql, [queue])).map(({ name }) => name)
  }

  async saveResults(queue: number, id: string, results: Results): Promise<void> {
    const sql = `UPDATE mpreg.job SET results = results || $3::jsonb WHERE ${BLOCKED}`
    await this.#query(sql, [queue, id, JSON.stringify(results)])
  }

  /**
   * @param id null: all.
   * @returns how many were blocked
   */
  async endBlocked(
    queue: number,
    id: string | null,
    state: 'cancelled' | 'failed' | 'removed',
    error: string | null,
  ): Promise<number> {
    const sql = `UPDATE mpreg.job SET state = $3, error = $4, ended = now(), ${UNBLOCKED}
        WHERE queue = $1 AND state = 'blocked' AND ${id === null ? '$2::text IS NULL' : 'name = $2'} RETURNING name`
    return (await this.#query(sql, [queue, id, state, storableText(error)])).length
  }

  // --- upkeep ---

  async count(queue: number): Promise<SharedJobCounts | undefined> {
    const [counts] = await this.#query<SharedJobCounts>(
      `SELECT $1::integer AS queue, (SELECT count(*) FROM mpreg.job WHERE queue = $1 AND state = 'blocked') AS blocked,
           (SELECT count(*) FROM mpreg.job WHERE queue = $1 AND ended IS NOT NULL) AS kept, 0 AS dropped`,
      [queue],
    )
    return counts
  }

  /**
   * Drops the outcomes beyond the limits, in all queues of the cluster.
   * @returns the queues that have blocked jobs or outcomes
   */
  tidy({ charactersMax, countMax, seconds }: SharedJobLimits): Promise<readonly SharedJobCounts[]> {
    return this.#query<SharedJobCounts>(
      `WITH mine AS (SELECT number FROM mpreg.queue WHERE cluster = $1),
         outcome AS (SELECT queue, name, ended, ended <= now() - $2::float8 * interval '1 s' AS is_old, count(*) OVER newer > $3 OR
             sum(coalesce(octet_length(result), 0) + coalesce(octet_length(error), 0) + pg_column_size(progress)) OVER newer > $4 AS is_extra
           FROM mpreg.job WHERE queue IN (SELECT number FROM mine) AND ended IS NOT NULL
           WINDOW newer AS (PARTITION BY queue ORDER BY ended DESC ROWS UNBOUNDED PRECEDING)),
         chosen AS (SELECT j.queue, j.name, is_old FROM mpreg.job j JOIN outcome o USING (queue, name)
           WHERE (is_old OR is_extra) AND j.ended = o.ended FOR UPDATE OF j SKIP LOCKED),
         gone AS (DELETE FROM mpreg.job j USING chosen c WHERE j.queue = c.queue AND j.name = c.name RETURNING j.queue, is_old)
         SELECT queue, sum(blocked)::bigint AS blocked, sum(kept)::bigint AS kept, sum(dropped)::bigint AS dropped FROM (
           SELECT queue, 1 AS blocked, 0 AS kept, 0 AS dropped FROM mpreg.job WHERE queue IN (SELECT number FROM mine) AND state = 'blocked'
           UNION ALL SELECT queue, 0, 1, 0 FROM outcome WHERE NOT (is_old OR is_extra)
           UNION ALL SELECT queue, 0, 0, 1 FROM gone WHERE NOT is_old
         ) counted GROUP BY queue`,
      [this.#cluster, seconds, countMax, charactersMax],
    )
  }
}
