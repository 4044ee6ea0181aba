/** The statements that read and change jobs. Changes of state come from `life-cycle.ts`. */

import { statement } from '../../../core/storage/postgres/statement.ts'
import {
  IS_FAILURE,
  JOB_HOLD_SECONDS,
  JOB_PARTS,
  type JobPart,
  type JobPartSize,
  type ScannedJob,
} from '../job-table.ts'
import { DELIVERED_AT, IS_START, isClaimed } from './functions/fragments.ts'
import { EVENTS, WITHOUT_MESSAGE } from './life-cycle.ts'
import type { PostgresClaim } from './queue-store-types.ts'
import { UNRESERVED } from './statements/dead-letters.ts'
import { HAS_KNOWN_OPTIONS, type KnownOptions } from './statements/known-options.ts'

export interface PostgresJob {
  readonly id: string
  /** `blocked`, `waiting`, `running`, or the state in which the job ended. */
  readonly state: string
  /** A value that changes whenever the state, the attempts, the progress or the signals change. */
  readonly version: string
  /** When the job has ended, in Unix milliseconds. */
  readonly sinceMs: number | null
  readonly attempts: number
  /** A JSON list of strings. */
  readonly progress: string
  readonly progressCount: number
  readonly signals: number
  /** The job's result, as JSON text. */
  readonly result: string | null
  /** For a job that became a dead letter, the `detail` of the letter. */
  readonly error: string | null
  /** Why the job became a dead letter. */
  readonly reason: string | null
  /** For a blocked job, its dependencies as JSON. */
  readonly after: string | null
  /**
   * For a blocked job, a JSON list of the names of the parts that hold outcomes of dependencies.
   */
  readonly outcomes: string | null
  /** Set if a committed `startOrSignal` has yet to reach this id. There may then be no job. */
  readonly isStarting: true | null
}

export interface PostgresScannedJob extends Omit<ScannedJob, 'tags'>, Pick<PostgresJob, 'reason'> {
  /** JSON text. */
  readonly tags: string | null
}

export interface PostgresStoredJob extends PostgresScannedJob {
  /** A JSON list of `[attempt, worker, started, ended, error]`, including a running attempt. */
  readonly attemptLog: string
  /** The job's children, as JSON text. */
  readonly children: string | null
  /** The body of the job's message, or the JSON from which a blocked job's message is made. */
  readonly message: string | null
  /** The token of the running delivery. */
  readonly token: string | null
  /** Null unless a failure handler has yet to finish with the job. */
  readonly isFailureLeased: boolean | null
  /** The `StoredWait` of a suspended job as JSON text, if its worker has said what it is. */
  readonly wait: string | null
  /** See `PostgresJobFacts`. */
  readonly scheduledMs: number | null
}

/** The statement that counts leaves `options` to the caller, for pruning. */
export interface PostgresJobCounts extends KnownOptions {
  readonly queue: number
  readonly blocked: number
  readonly suspended: number
  /** The number of ended jobs. */
  readonly kept: number
  /** The age of the job that ended first. */
  readonly oldestSeconds: number | null
  readonly hasFailedParents: boolean
  /**
   * The limits that the processes of the cluster have stored, as JSON. All queues have the same.
   */
  readonly retention: string | null
}

export interface OneInstance {
  /** If set, a job with the id that was submitted after this time is left alone. */
  readonly beganMs?: number | undefined
}

export interface JobEnding extends OneInstance {
  readonly state: 'cancelled' | 'failed'
  readonly error: string
  readonly cause: string | null
  /** Whether a failure handler gets the job. */
  readonly isReported: boolean
}

interface OneJob {
  readonly queue: number
  readonly id: string
}

type Name = { readonly name: string }

const WITH_MESSAGE = `LEFT JOIN LATERAL (
    SELECT * FROM mpreg.message
    WHERE j.state = 'queued' AND queue = j.queue AND name = j.name LIMIT 1) m ON true`
const STATE = `CASE WHEN j.state <> 'queued' THEN j.state
  WHEN m.consumers IS NULL THEN 'waiting' ELSE 'running' END`
const ATTEMPTS = 'coalesce(m.attempt, j.attempts)'
/** The time tells an end from an equal one before a retry, or of an earlier run with this id. */
const VERSION = `concat_ws(' ', ${STATE}, ${ATTEMPTS}, j.progress_count, j.signals, j.ended, outbox.has_start)`
const STARTED = `coalesce(j.started,
  mpreg.delivered_at(m.due, m.consumers, m.pulled_for, m.pushed_for))`
/**
 * A time is compared for equality later, so it travels as exact decimal text, and not as a float.
 */
export const milliseconds = (time: string) =>
  `(round(extract(epoch FROM ${time}) * 1000000)::bigint * 0.001)`
export const timeAt = (ms: string) =>
  `'epoch'::timestamptz + round(${ms}::numeric * 1000)::bigint * interval '1 us'`
/** The condition of {@link OneInstance}. */
export const IS_INSTANCE = `(job.submitted > ${timeAt('@beganMs')}) IS NOT TRUE`
const SCANNED = `j.name AS id, ${STATE} AS state, j.key, j.trace AS "traceId", j.cause, j.error,
  j.reason, ${ATTEMPTS} AS attempts, ${milliseconds('j.submitted')} AS "submittedMs",
  ${milliseconds('coalesce(j.ended, j.submitted)')} AS "sinceMs", j.tags::text AS tags`

/** A job that release 0.8.0 completes with an encrypted result has this text instead of null. */
const AFTER = "nullif(j.after, 'encrypted result')"

/** A stored job may have the results of its dependencies in the column `results`, not in parts. */
const partsOf = (queue: string, id: string) => `(
    SELECT name, value FROM mpreg.job_part WHERE queue = ${queue} AND job = ${id}
    UNION ALL
    SELECT 'input/dependency/' || lpad(old.key, 4, '0') COLLATE "C", old.value
    FROM mpreg.job o, jsonb_each_text(o.results) old
    WHERE o.queue = ${queue} AND o.name = ${id} AND NOT EXISTS (
      SELECT FROM mpreg.job_part
      WHERE queue = o.queue AND job = o.name AND name = 'input/dependency/' || lpad(old.key, 4, '0'))
  ) part`

/**
 * Reads jobs. A job is omitted if its version equals the version passed for it. The row for a
 * missing job has a null id. The outbox is searched for each job only if it has any rows.
 */
export const readJobs = statement<
  { queues: number[]; ids: string[]; versions: (string | null)[] },
  PostgresJob & { readonly place: number }
>(`
  SELECT place, ${STATE} AS state, ${VERSION} AS version, j.name AS id, outbox.has_start AS "isStarting",
         ${milliseconds('j.ended')} AS "sinceMs",
         ${ATTEMPTS} AS attempts, to_json(j.progress)::text AS progress,
         j.progress_count AS "progressCount", j.signals, j.result, j.error, j.reason,
         ${AFTER} AS after,
         CASE WHEN ${AFTER} IS NOT NULL THEN (
           SELECT json_agg(name)::text FROM ${partsOf('j.queue', 'j.name')}
           WHERE starts_with(name, 'input/dependency/')) END AS outcomes
  FROM unnest(@queues::integer[], @ids::text[], @versions::text[])
    WITH ORDINALITY AS wanted (queue, name, version, place)
  LEFT JOIN LATERAL (
    SELECT * FROM mpreg.job WHERE queue = wanted.queue AND name = wanted.name LIMIT 1) j ON true
  ${WITH_MESSAGE}
  LEFT JOIN LATERAL (
    SELECT true AS has_start FROM mpreg.pending_signal p
    WHERE (SELECT true FROM mpreg.pending_signal WHERE queue = ANY (@queues::integer[]) LIMIT 1)
      AND queue = wanted.queue AND job = wanted.name AND ${IS_START} AND NOT EXISTS (
        SELECT FROM mpreg.job_part WHERE queue = p.queue AND job = p.job AND name = p.prepared->>'key' OFFSET 0)
    LIMIT 1) outbox ON true
  WHERE wanted.version IS DISTINCT FROM ${VERSION}`)

export const readStoredJob = statement<OneJob, PostgresStoredJob>(`
  SELECT ${SCANNED}, coalesce(${AFTER}, j.children) AS children, m.token, j.scheduled_ms AS "scheduledMs",
         j.failure_due > now() AS "isFailureLeased",
         CASE WHEN j.state = 'suspended' THEN j.envelope->>'wait' END AS wait,
         coalesce(j.message, (
           SELECT body FROM mpreg.message
           WHERE queue = j.queue AND name = j.name AND j.state IN ('queued', 'failed'))) AS message,
         (j.attempt_log || CASE WHEN mpreg.is_delivered(m.consumers)
           THEN jsonb_build_array(jsonb_build_array(
             m.attempt, m.consumers[1], date_part('epoch', ${STARTED}), NULL, NULL))
           ELSE '[]' END)::text AS "attemptLog"
  FROM mpreg.job j ${WITH_MESSAGE}
  WHERE j.queue = @queue AND j.name = @id`)

export interface ScanParameters {
  readonly queue: number
  readonly values: readonly string[]
  readonly beforeMs: number
  readonly beforeId: string
  readonly sinceMs: number
  readonly max: number
}

/** Reads the newest jobs for each of the values, and merges them. */
const scanBy = (condition: string) =>
  statement<ScanParameters, PostgresScannedJob>(`
    SELECT ${SCANNED}
    FROM (
      SELECT one.* FROM unnest(@values::text[]) AS wanted (value), LATERAL (
        SELECT queue, name, state, key, trace, cause, error, reason, attempts, submitted, ended, tags
        FROM mpreg.job
        WHERE ${condition} AND submitted >= ${timeAt('@sinceMs')}
          AND (submitted, name) < (${timeAt('@beforeMs')}, @beforeId::text)
        ORDER BY submitted DESC, name DESC LIMIT @max) one
      ORDER BY submitted DESC, name DESC LIMIT @max) j
    ${WITH_MESSAGE}
    ORDER BY j.submitted DESC, j.name DESC`)

export const scanByIds = scanBy('queue = @queue AND name = wanted.value')
export const scanByPrefixes = scanBy(
  'queue = @queue AND name >= wanted.value AND name < wanted.value || chr(127)',
)
export const scanByKeys = scanBy('queue + 0 = @queue AND key = wanted.value')
export const scanByStates = scanBy('queue + 0 = @queue AND state = wanted.value')

/**
 * Reads the newest entries of each tag, and returns the jobs of the tag whose entries reach
 * furthest back. `sparsest` does the same for SQLite.
 */
export const scanByTags = statement<ScanParameters, PostgresScannedJob>(`
  WITH entries AS MATERIALIZED (
    SELECT one.* FROM unnest(@values::text[]) AS wanted (value), LATERAL (
      SELECT term, submitted, job FROM mpreg.job_tag
      WHERE queue = @queue AND term = wanted.value AND submitted >= ${timeAt('@sinceMs')}
        AND (submitted, job) < (${timeAt('@beforeMs')}, @beforeId::text)
      ORDER BY submitted DESC, job DESC LIMIT @max) one),
  sparsest AS (
    SELECT value FROM unnest(@values::text[]) AS wanted (value)
    LEFT JOIN entries ON term = value
    GROUP BY value ORDER BY count(job), min(submitted) LIMIT 1)
  SELECT ${SCANNED}
  FROM entries, LATERAL (SELECT * FROM mpreg.job WHERE queue = @queue AND name = entries.job LIMIT 1) j
  ${WITH_MESSAGE}
  WHERE term = (SELECT value FROM sparsest)
  ORDER BY j.submitted DESC, j.name DESC`)

export const runningJobs = statement<{ queue: number }, Name>(`
  SELECT name FROM mpreg.message
  WHERE queue = @queue AND due IS NOT NULL AND consumers IS NOT NULL AND is_job`)

export const failedParents = statement<
  { queue: number; afterId: string; max: number },
  { readonly id: string; readonly cause: string }
>(`
  SELECT name AS id, cause FROM mpreg.job
  WHERE queue + 0 = @queue AND cause IS NOT NULL AND name > @afterId
  ORDER BY name LIMIT @max`)

// --- parts ---

/** The bounds let the index skip the other parts. Every name continues in printable ASCII. */
const HAS_PREFIX = 'name >= @prefix::text AND name < @prefix::text || chr(127)'

export const readParts = statement<
  OneJob & { prefix: string; afterName: string; bytesMax: number; max: number },
  JobPart
>(`
  SELECT name, value FROM (
    SELECT name, value, sum(octet_length(value)) OVER (ORDER BY name) - octet_length(value) AS before
    FROM ${partsOf('@queue', '@id')}
    WHERE ${HAS_PREFIX} AND name > @afterName ORDER BY name LIMIT @max) parts
  WHERE before < @bytesMax::integer ORDER BY name`)

export type PartRange = OneJob & { readonly prefix: string; readonly afterName: string }

/** Reads the first part of each {@link PartRange} that has one. */
export const readFirstParts = statement<
  { queues: number[]; ids: string[]; prefixes: string[]; afterNames: string[] },
  JobPart & { readonly place: number }
>(`
  SELECT place, first.*
  FROM unnest(@queues::integer[], @ids::text[], @prefixes::text[], @afterNames::text[])
    WITH ORDINALITY AS wanted (queue, id, prefix, after_name, place),
  LATERAL (
    SELECT name, value FROM ${partsOf('wanted.queue', 'wanted.id')}
    WHERE name >= prefix AND name < prefix || chr(127) AND name > after_name
    ORDER BY name LIMIT 1) first`)

export const readPartSizes = statement<OneJob & { prefix: string }, JobPartSize>(`
  SELECT name, octet_length(value) AS size FROM ${partsOf('@queue', '@id')}
  WHERE ${HAS_PREFIX} ORDER BY name`)

/**
 * Writes parts of jobs. Input parts are skipped for jobs that have completed or were removed, since
 * those no longer need input. A part with a consumer is skipped unless that delivery is in flight.
 */
export const writeParts = statement<{
  queues: readonly number[]
  ids: readonly string[]
  names: readonly string[]
  values: readonly string[]
  claimedIds: readonly (string | null)[]
  consumers: readonly (string | null)[]
  attempts: readonly (number | null)[]
  tokens: readonly (string | null)[]
}>(`
  INSERT INTO mpreg.job_part (queue, job, name, value)
  SELECT p.queue, p.job, p.name, p.value
  FROM unnest(@queues::integer[], @ids::text[], @names::text[], @values::text[],
    @claimedIds::text[], @consumers::text[], @attempts::integer[], @tokens::text[])
    AS p (queue, job, name, value, claimed, consumer, attempt, token), LATERAL (
    SELECT state FROM mpreg.job WHERE queue = p.queue AND name = p.job LIMIT 1 FOR KEY SHARE) j
  WHERE NOT (starts_with(p.name, 'input/') AND j.state IN ('completed', 'removed'))
    AND (p.consumer IS NULL OR EXISTS (
      SELECT FROM mpreg.message m
      WHERE m.queue = p.queue AND m.name = p.claimed AND ${isClaimed('p.consumer', 'p.attempt', 'p.token')}
      OFFSET 0))
  ORDER BY p.queue, p.job, p.name
  ON CONFLICT DO NOTHING`)

/** A part that is locked is being deleted by another node, so skipping it avoids a deadlock. */
export const deleteParts = statement<{
  queue: number
  ids: readonly string[]
  names: readonly string[]
}>(`
  DELETE FROM mpreg.job_part WHERE ctid = ANY (ARRAY(
    SELECT part.ctid
    FROM unnest(@ids::text[], @names::text[]) AS p (job, name), LATERAL (
      SELECT ctid FROM mpreg.job_part WHERE queue = @queue AND job = p.job AND name = p.name
      LIMIT 1 FOR UPDATE SKIP LOCKED) part))`)

// --- attempts ---

/**
 * Stores a provisional result. It becomes the job's outcome if a subscriber of a node acknowledges
 * the same attempt.
 */
export const offerResult = statement<OneJob & { attempt: number | undefined; result: string }>(`
  UPDATE mpreg.job j SET result = @result, attempts = m.attempt
  FROM mpreg.message m
  WHERE j.queue = @queue AND j.name = @id AND j.state = 'queued'
    AND m.queue = @queue AND m.name = @id AND m.died IS NULL AND m.consumers = '{}'
    AND (@attempt::integer IS NULL OR m.attempt = @attempt)
  RETURNING j.name`)

/**
 * Cancels a queued job. A running message with a key is kept but not delivered again, so that it
 * holds the key until its handler has finished. With a consumer, it cancels the job only while that
 * delivery is in flight.
 */
export const cancelQueued = statement<
  OneJob & Partial<PostgresClaim> & OneInstance & { reason: string; isReported: boolean }
>(`
  WITH m AS MATERIALIZED (
    SELECT *, mpreg.is_delivered(consumers)
      AND (key IS NOT NULL OR coalesce(fair_key, '') <> '') AS holds_key,
      ${DELIVERED_AT} AS delivered, @reason::text AS error, @isReported::boolean AS is_reported
    FROM mpreg.message m
    WHERE queue = @queue AND name = @id AND died IS NULL AND deliveries_max > 0
      AND (@consumer::text IS NULL OR ${isClaimed('@consumer', '@attempt::integer', '@token::text')})
      AND EXISTS (SELECT FROM mpreg.job WHERE queue = @queue AND name = @id AND state = 'queued'
        AND ${IS_INSTANCE})
    FOR UPDATE),
  deleted AS (
    DELETE FROM mpreg.message WHERE id = (SELECT id FROM m WHERE NOT holds_key)),
  held AS (UPDATE mpreg.message SET deliveries_max = 0 WHERE id = (SELECT id FROM m WHERE holds_key))
  ${EVENTS.cancel('m')}
  RETURNING job.name`)

// --- blocked jobs ---

export interface PostgresBlockedJob {
  /** The job's dependencies, as JSON text. */
  readonly after: string
  /** The JSON text from which the job's message is made. */
  readonly message: string
}

const ONE_JOB = '@queue::integer AS queue, @id::text AS name'
const BLOCKED_JOB = `${ONE_JOB}, @message::text AS message, @after::text AS after`
const NEW_JOB = `${BLOCKED_JOB}, @key::text AS key, @traceId::text AS trace, @tags::jsonb AS tags,
      @parent::text AS parent`

export interface NewBlockedJob
  extends PostgresBlockedJob,
    Pick<ScannedJob, 'key' | 'tags' | 'traceId'> {
  /** The reference to the job that will wait for this one. */
  readonly parent?: string | undefined
  /** The run of a relay. See `descendantPart`. */
  readonly ancestor?: string | undefined
}

const INSERT_BLOCKED = `
  ${EVENTS.block(`(SELECT ${NEW_JOB}, 0 AS signals, NULL::bigint AS slot_order)`)}
  RETURNING name`

export const insertBlocked = statement<OneJob & NewBlockedJob>(INSERT_BLOCKED)

const LINK = `'${JOB_PARTS.descendant}' || @id::text`
const IS_LINK = `queue = @queue AND job = @ancestor AND name = ${LINK}`

/** The plan is rewritten only if the job has got another id, which saves most relays a write. */
export const insertRelay = statement<OneJob & NewBlockedJob>(`
  WITH relay AS (${INSERT_BLOCKED}),
  corrected AS (
    UPDATE mpreg.job_part SET value = @after
    WHERE EXISTS (SELECT FROM relay) AND ${IS_LINK} AND NOT starts_with(value, left(@after, -2)))
  SELECT name, CASE WHEN NOT EXISTS (SELECT FROM mpreg.job_part WHERE ${IS_LINK})
    THEN mpreg.link_older_plan(@queue, @ancestor, @id, @after)::text END
  FROM relay`)

/** Like `begin_job`, it draws the run's place in the line for a slot. */
export const insertFork = statement<
  OneJob &
    NewBlockedJob & {
      signalCount: number
      names: string[]
      values: string[]
    }
>(`
  WITH job AS (
    ${EVENTS.block(`(
      SELECT ${NEW_JOB}, @signalCount::integer AS signals, nextval('mpreg.message_id_seq') AS slot_order)`)}
    RETURNING queue, name
  ), parts AS (
    INSERT INTO mpreg.job_part (queue, job, name, value)
    SELECT job.queue, job.name, part.name, part.value
    FROM job, unnest(@names::text[], @values::text[]) AS part (name, value)
  )
  SELECT name FROM job`)

export const readBlocked = statement<OneJob, PostgresBlockedJob>(`
  SELECT message, after FROM mpreg.job WHERE queue = @queue AND name = @id AND state = 'blocked'`)

export const blockedIds = statement<{ queue: number }, Name>(`
  SELECT name FROM mpreg.job WHERE queue = @queue AND state = 'blocked' ORDER BY submitted`)

export const failBlocked = statement<OneJob & JobEnding>(`
  ${EVENTS.failDependency(`(SELECT ${ONE_JOB}, @error::text AS error, @cause::text AS cause, NULL::jsonb AS attempt_log)`)}
  RETURNING job.name`)

const NO_MESSAGE = `NULL::integer AS attempt, NULL::text[] AS consumers, NULL::text AS body,
      NULL::timestamptz AS delivered`

export const cancelBlocked = statement<OneJob & JobEnding>(`
  WITH chosen AS (
    SELECT ${ONE_JOB}, ${NO_MESSAGE}, @error::text AS error, @isReported::boolean AS is_reported)
  ${EVENTS.cancel('chosen', WITHOUT_MESSAGE)} AND ${IS_INSTANCE}
  RETURNING job.name`)

export const removeBlocked = statement<{ queue: number }>(`
  WITH chosen AS MATERIALIZED (
    SELECT queue, name, ${NO_MESSAGE} FROM mpreg.job
    WHERE queue + 0 = @queue AND state IN (${WITHOUT_MESSAGE}))
  ${EVENTS.remove('chosen', WITHOUT_MESSAGE)}
  RETURNING job.name`)

/** Deletes the dead letter first, because a redrive locks it before it locks the job. */
export const reopenJob = statement<OneJob & PostgresBlockedJob & { endedMs: number }>(`
  WITH letter AS (
    DELETE FROM mpreg.message
    WHERE queue = @queue AND name = @id AND died IS NOT NULL AND EXISTS (
      SELECT FROM mpreg.job WHERE queue = @queue AND name = @id AND ended = ${timeAt('@endedMs')})
    RETURNING id),
  chosen AS (
    SELECT ${BLOCKED_JOB}, ${timeAt('@endedMs')} AS ended
    WHERE NOT EXISTS (
      SELECT FROM mpreg.message
      WHERE queue = @queue AND name = @id AND id IS DISTINCT FROM (SELECT id FROM letter)))
  ${EVENTS.retry('chosen')}
  RETURNING job.name`)

// --- failure handlers ---

export const leaseFailure = statement<{ queue: number; seconds: number }, Name>(`
  UPDATE mpreg.job SET failure_due = now() + @seconds::float8 * interval '1 s'
  WHERE queue = @queue AND name = (
    SELECT name FROM mpreg.job WHERE queue + 0 = @queue AND failure_due <= now()
    ORDER BY failure_due LIMIT 1 FOR NO KEY UPDATE SKIP LOCKED)
    AND NOT mpreg.is_paused_copy(@queue)
  RETURNING name`)

/**
 * Extends the lease on a failure. If `seconds` is null, it marks the failure as handled instead.
 */
export const settleFailure = statement<OneJob & { endedMs: number; seconds: number | null }>(`
  UPDATE mpreg.job SET failure_due = now() + @seconds::float8 * interval '1 s'
  WHERE queue = @queue AND name = @id AND ended = ${timeAt('@endedMs')}
    AND failure_due IS NOT NULL`)

// --- pruning ---

export const RETENTION = "'retention of ' || @cluster::text"

export const storeRetention = statement<{ cluster: string; kind: string; limits: string }>(`
  INSERT INTO mpreg.pair (namespace, key, value) VALUES (${RETENTION}, @kind, @limits)
  ON CONFLICT (namespace, key) DO UPDATE SET value = excluded.value`)

export const countJobs = statement<
  { cluster: string; queue: number | undefined; keptMax: number | undefined },
  PostgresJobCounts
>(`
  SELECT number AS queue, kept, date_part('epoch', now() - oldest) AS "oldestSeconds",
         (SELECT count(*) FROM mpreg.job WHERE queue = number AND state = 'blocked') AS blocked,
         (SELECT count(*) FROM mpreg.job WHERE queue + 0 = number AND state = 'suspended')
           AS suspended,
         EXISTS (SELECT FROM mpreg.job WHERE queue + 0 = number AND cause IS NOT NULL)
           AS "hasFailedParents",
         (SELECT json_object_agg(key, value::json)::text FROM mpreg.pair
          WHERE namespace = ${RETENTION}) AS retention
  FROM mpreg.queue, LATERAL (
    SELECT count(*) AS kept, min(ended) AS oldest FROM (
      SELECT ended FROM mpreg.job WHERE queue = number AND ended IS NOT NULL
      ORDER BY ended LIMIT @keptMax::integer) counted) ended
  WHERE cluster = @cluster AND (@queue::integer IS NULL OR number = @queue)`)

/**
 * Returns the end time of the oldest job to keep. Jobs that ended earlier exceed the count limit.
 * Nodes that prune concurrently get the same cutoff.
 */
export const oldestKept = statement<{ queue: number; keptMax: number }, { ms: number }>(`
  SELECT ${milliseconds('ended')} AS ms FROM (
    SELECT ended FROM mpreg.job WHERE queue = @queue AND ended IS NOT NULL
    ORDER BY ended DESC OFFSET @keptMax::integer - 1 LIMIT 1) oldest`)

const HAS_NO_HOLD = `(ended <= now() - interval '${JOB_HOLD_SECONDS} s' OR NOT EXISTS (
          SELECT FROM mpreg.job_part hold
          WHERE queue = j.queue AND job = j.name AND name >= 'hold/' AND name < 'hold0'
            AND NOT EXISTS (
              SELECT FROM mpreg.job_part
              WHERE queue = j.queue AND job = j.name AND name = hold.value COLLATE "C" OFFSET 0)
          OFFSET 0))`

/**
 * Deletes a batch of ended jobs, except those with a hold. The next batch starts at `lastMs`, so
 * that one round examines each held job only once.
 */
export const pruneJobs = statement<
  KnownOptions & {
    queue: number
    seconds: number
    fromMs: number
    beforeMs: number
    max: number
    sparesFailures: boolean
  },
  { readonly deleted: number; readonly dropped: number; readonly lastMs: number | null }
>(`
  WITH gone AS (
    DELETE FROM mpreg.job WHERE ${HAS_KNOWN_OPTIONS} AND ctid = ANY (ARRAY(
      SELECT ctid FROM mpreg.job j
      WHERE queue = @queue AND ended >= ${timeAt('@fromMs')}
        AND ended < greatest(now() - @seconds::float8 * interval '1 s', ${timeAt('@beforeMs')})
        AND NOT (@sparesFailures::boolean AND ${IS_FAILURE}) AND ${HAS_NO_HOLD}
      ORDER BY ended LIMIT @max FOR UPDATE SKIP LOCKED))
    RETURNING ended)
  SELECT count(*) AS deleted, ${milliseconds('max(ended)')} AS "lastMs",
         count(*) FILTER (WHERE ended >= now() - @seconds * interval '1 s') AS dropped
  FROM gone`)

const FAILURES = `mpreg.job j WHERE queue + 0 = @queue AND ${IS_FAILURE}`
const IS_OLD = "ended < now() - @seconds::float8 * interval '1 s'"

/** Deletes a batch of the dead letters of old failed jobs. */
export const expireLetters = statement<
  KnownOptions & { queue: number; seconds: number; max: number }
>(`
  DELETE FROM mpreg.message WHERE ${HAS_KNOWN_OPTIONS} AND id = ANY (ARRAY(
    SELECT letter.id
    FROM (SELECT name FROM ${FAILURES} AND ${IS_OLD} AND ${HAS_NO_HOLD} OFFSET 0) failure, LATERAL (
      SELECT id FROM mpreg.message
      WHERE queue = @queue AND name = failure.name AND coalesce(died < now(), false) AND ${UNRESERVED}
      LIMIT 1 FOR UPDATE SKIP LOCKED) letter
    LIMIT @max))`)

/** Deletes a batch of the failed jobs beyond their limits that have no dead letter and no hold. */
export const pruneFailures = statement<
  KnownOptions & { queue: number; seconds: number; countMax: number; max: number },
  Name
>(`
  WITH failure AS MATERIALIZED (
    SELECT ctid AS tid, ended, row_number() OVER (ORDER BY ended DESC, name DESC) AS place
    FROM ${FAILURES}
      AND NOT EXISTS (SELECT FROM mpreg.message WHERE queue = j.queue AND name = j.name OFFSET 0))
  DELETE FROM mpreg.job WHERE ${HAS_KNOWN_OPTIONS} AND ctid = ANY (ARRAY(
    SELECT locked.tid FROM failure, LATERAL (
      SELECT ctid AS tid FROM mpreg.job j
      WHERE ctid = failure.tid AND ended IS NOT DISTINCT FROM failure.ended AND ${HAS_NO_HOLD}
      LIMIT 1 FOR UPDATE SKIP LOCKED) locked
    WHERE place > @countMax::float8 OR ${IS_OLD}
    LIMIT @max))
  RETURNING name`)

const KEPT_FAILURES = `mpreg.job j WHERE j.queue + 0 = r.queue AND ${IS_FAILURE}`
const HAS_NO_LETTER =
  'NOT EXISTS (SELECT FROM mpreg.message WHERE queue = j.queue AND name = j.name OFFSET 0)'

/**
 * Whether `pruneJobs`, `expireLetters` or `pruneFailures` may find something. The parameter
 * `retention` is a JSON list with the limits of each queue, in which an infinite count is null.
 */
export const MAY_PRUNE_JOBS = `EXISTS (
      SELECT FROM json_to_recordset(@retention::json)
        AS r (queue integer, seconds float8, "countMax" float8, "ofFailures" json)
      WHERE (
          SELECT true FROM mpreg.job j
          WHERE j.queue = r.queue AND ended < greatest(now() - r.seconds * interval '1 s', (
              SELECT ended FROM mpreg.job WHERE queue = r.queue AND ended IS NOT NULL
                AND r."countMax" IS NOT NULL
              ORDER BY ended DESC OFFSET greatest(r."countMax" - 1, 0)::bigint LIMIT 1))
            AND NOT (r."ofFailures" IS NOT NULL AND ${IS_FAILURE}) AND ${HAS_NO_HOLD}
          LIMIT 1)
        OR r."ofFailures" IS NOT NULL AND ((
            SELECT true FROM ${KEPT_FAILURES}
              AND ended < now() - (r."ofFailures"->>'seconds')::float8 * interval '1 s'
              AND ((r."ofFailures"->>'expiresLetters')::boolean OR ${HAS_NO_LETTER})
            LIMIT 1)
          OR (
            SELECT true FROM ${KEPT_FAILURES} AND ${HAS_NO_LETTER}
              AND r."ofFailures"->>'countMax' IS NOT NULL
            OFFSET (r."ofFailures"->>'countMax')::float8::bigint LIMIT 1)))`
