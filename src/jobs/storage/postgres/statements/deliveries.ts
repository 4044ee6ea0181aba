/** Statements about messages that are in flight, and about deadlines that have passed. */

import { lookedUp } from '../../../../core/storage/postgres/looked-up.ts'
import { statement } from '../../../../core/storage/postgres/statement.ts'
import { JOB_PROGRESS_KEPT } from '../../../wire/index.ts'
import { JOB_PARTS, JOB_POSTPONED_SECONDS } from '../../job-table.ts'
import { type LeaseVerdict, RECOVERY_SECONDS } from '../delivery-leases.ts'
import { DELIVERED_AT, HAS_TIME } from '../functions/fragments.ts'
import { REPLACED_GRACE } from '../key-schema.ts'
import { EVENT_COLUMNS, EVENTS, jobsIn, keepStart } from '../life-cycle.ts'
import type {
  PostgresClaim,
  PostgresFailure,
  PostgresInFlight,
  PostgresNote,
  PostgresOutcome,
} from '../queue-store-types.ts'
import { IN_FLIGHT } from './message-states.ts'
import { type Bounds, locked, TIMED } from './spans.ts'

/** One statement changes at most this many overdue messages of each queue. */
const OVERDUE_AT_ONCE = 1_000

export interface Claimed extends PostgresClaim {
  readonly queue: number
  /** The id of this run of this node. */
  readonly owner: string
}

/** A message whose delivery has ended without an acknowledgement. */
export interface LeftFlight {
  readonly queue: number
  readonly replaceKey: string | null
}

/**
 * Matches a message whose consumer still has time, even if no poll has ended a late delivery yet.
 */
const CLAIMED = `m.queue = @queue AND m.name = @id
    AND m.consumers IS NOT NULL AND ${HAS_TIME}
    AND (@attempt::integer IS NULL OR m.attempt = @attempt)
    AND (@token::text IS NULL OR m.token = @token)
    AND CASE
      WHEN @consumer::text IS NULL THEN m.consumers = '{}' AND m.owner = @owner::text
      ELSE @consumer = ANY (m.consumers)
    END`

/** Exponential back-off. Half of it is jitter, so that messages that failed together spread out. */
const BACKOFF_SECONDS = `CASE
      WHEN (q.config::json->>'retry_backoff_seconds')::float8 > 0
      THEN (0.5 + random() / 2) * least(
        (q.config::json->>'retry_backoff_max_seconds')::float8,
        (q.config::json->>'retry_backoff_seconds')::float8 * 2 ^ least(m.attempt - 1, 30))
      ELSE 0
    END`

/**
 * A message that was replaced in flight must not become ready when its delivery ends. It is delayed
 * instead, and the node that ended the delivery deletes it next.
 */
const DUE_IF_REPLACED = `CASE WHEN m.is_replaced THEN now() + ${REPLACED_GRACE} END`

/** The token keeps a late or repeated statement from touching a later delivery of a message. */
const OF_FETCHES = 'owner = @owner::text AND reporter = ANY (@tokens::text[])'

interface OfFetches {
  readonly owner: string
  readonly tokens: readonly string[]
}

/** Returns messages in flight to their queues, without counting the attempt. */
export const giveBack = (
  condition: string,
  changes = `attempt = attempt - 1, due = ${DUE_IF_REPLACED}`,
): string => `
  WITH returned AS (
    UPDATE mpreg.message m
    SET ${changes}, owner = NULL, consumers = NULL
    WHERE ${condition} AND m.deliveries_max > 0
    RETURNING ${EVENT_COLUMNS}, replace_key),
  given_back AS (${EVENTS.giveBack(jobsIn('returned'))})
  SELECT queue, replace_key AS "replaceKey" FROM returned`

/** Returns messages that these fetches of this node have taken, and that no handler got. */
const returnFetched = (condition: string): string =>
  giveBack(`${condition} AND ${OF_FETCHES} AND consumers IS NOT NULL AND died IS NULL`)

export const returnUndelivered = statement<
  OfFetches & { queue: number; ids: readonly string[] },
  LeftFlight
>(returnFetched('queue = @queue AND name = ANY (@ids::text[])'))

export const returnLost = statement<OfFetches & Sweep, LeftFlight>(
  returnFetched(`id = ANY (ARRAY(
      SELECT lost.id
      FROM mpreg.queue q, LATERAL (
        SELECT id FROM mpreg.message
        WHERE queue = q.number AND ${TIMED} AND ${OF_FETCHES}
        OFFSET 0) lost
      WHERE q.cluster = @cluster))`),
)

export const releaseMessage = statement<Claimed, LeftFlight>(giveBack(CLAIMED))

const KEEPS_ATTEMPT = '(m.key IS NOT NULL AND m.attempt = 1)::integer'

/**
 * Like {@link releaseMessage}, with a delay. Only a message that has had an attempt holds its order
 * key meanwhile, so such a message keeps its first attempt, and is allowed one more.
 */
export const deferMessage = statement<Claimed & { seconds: number }, LeftFlight>(
  giveBack(
    CLAIMED,
    `attempt = attempt - 1 + ${KEEPS_ATTEMPT}, deliveries_max = deliveries_max + ${KEEPS_ATTEMPT},
      due = coalesce(${DUE_IF_REPLACED}, now() + @seconds::float8 * interval '1 s')`,
  ),
)

/** Allows a message one more delivery, so that the failure of the present one uses no retry. */
export const excuseDelivery = statement<Claimed>(`
  UPDATE mpreg.message m
  SET deliveries_max = m.deliveries_max + 1, postponed = coalesce(m.postponed, now())
  WHERE ${CLAIMED} AND m.deliveries_max > 0
  RETURNING name`)

const TIMEOUT_SECONDS = "CASE WHEN m.consumers = '{}' THEN m.pushed_for ELSE m.pulled_for END"
const EXTENDED_DUE = `greatest(m.due, now() + coalesce(@seconds::float8, ${TIMEOUT_SECONDS}) * interval '1 s')`

/** The assignments that move the deadline of the message `m`, and record when it was delivered. */
export const movedDeadline = (due: string): string =>
  `due = ${due}, extended = tstzrange(least(${DELIVERED_AT}, ${due}), ${due}, '[]')`
/** The columns that `keepStart` needs after {@link movedDeadline}. */
export const MOVED_COLUMNS = `${EVENT_COLUMNS}, lower(m.extended) AS delivered`

export const extendDeadline = statement<Claimed & { seconds: number | undefined }>(`
  WITH moved AS (
    UPDATE mpreg.message m
    SET ${movedDeadline(EXTENDED_DUE)}, owner = coalesce(m.owner, @owner::text)
    WHERE ${CLAIMED}
    RETURNING ${MOVED_COLUMNS}),
  kept AS (${keepStart(jobsIn('moved'))})
  SELECT name FROM moved`)

export const listInFlight = statement<
  { queue: number; consumer: string; max: number },
  PostgresInFlight
>(`
  SELECT name AS id, attempt, attempt >= deliveries_max AS "isLast"
  FROM mpreg.message
  WHERE queue = @queue AND due IS NOT NULL AND @consumer::text = ANY (consumers) AND died IS NULL
  ORDER BY due
  LIMIT @max`)

export interface RetriesRow extends Pick<PostgresInFlight, 'isLast'> {
  readonly postponedSeconds: number | null
}

export const readRetries = statement<{ queue: number; id: string }, RetriesRow>(`
  SELECT attempt >= deliveries_max AS "isLast",
    extract(epoch FROM now() - postponed)::float8 AS "postponedSeconds"
  FROM mpreg.message
  WHERE queue = @queue AND name = @id AND died IS NULL`)

/** A job keeps its latest reports. The statement returns whether the message is a job. */
export const recordProgress = statement<
  Claimed & { reporter: string; progress: string },
  { isJob: boolean }
>(`
  WITH noted AS (
    UPDATE mpreg.message m
    SET progress = @progress::text, reporter = @reporter::text, reported = clock_timestamp()
    WHERE ${CLAIMED}
    RETURNING m.id),
  kept AS (
    UPDATE mpreg.job
    SET progress = progress[greatest(1, cardinality(progress) + 2 - ${JOB_PROGRESS_KEPT}):] || @progress::text,
        progress_count = progress_count + 1
    WHERE queue = @queue AND name = @id AND state = 'queued' AND EXISTS (SELECT FROM noted)
    RETURNING name)
  SELECT EXISTS (SELECT FROM kept) AS "isJob" FROM noted`)

export const listProgress = statement<{ queue: number; max: number }, PostgresNote>(`
  SELECT name AS id, reporter AS consumer, attempt, progress,
    extract(epoch FROM reported)::float8 AS "reportedAt"
  FROM mpreg.message
  WHERE queue = @queue AND ${IN_FLIGHT} AND progress IS NOT NULL
  ORDER BY reported DESC
  LIMIT @max`)

/**
 * Continues a statement whose table `failure` has a row for each failed delivery. The message
 * becomes a dead letter if it `dies`, and otherwise is delivered again after `wait` seconds. A dead
 * letter lists the `blamed` consumers, which include the subscribers that only their node knows.
 */
const APPLY_FAILURES = `
  cancelled AS (
    DELETE FROM mpreg.message m
    USING failure f
    WHERE ${lookedUp('m.id', 'f.id')} AND f.deliveries_max = 0
    RETURNING m.queue, m.name),
  failed AS (
    UPDATE mpreg.message m
    SET owner = NULL,
        deliveries_max = f.deliveries_max,
        postponed = coalesce(m.postponed, CASE WHEN f.deliveries_max > m.deliveries_max THEN now() END),
        died = CASE WHEN f.dies THEN now() END,
        reason = CASE WHEN f.dies THEN f.reason END,
        reason_code = CASE WHEN f.dies THEN f.reason_code END,
        detail = coalesce(f.detail, CASE WHEN NOT f.dies THEN f.reason END),
        consumers = CASE WHEN f.dies THEN f.blamed END,
        due = CASE WHEN NOT f.dies THEN coalesce(
          ${DUE_IF_REPLACED},
          CASE WHEN f.wait > 0 THEN now() + f.wait * interval '1 s' END)
        END
    FROM failure f
    WHERE ${lookedUp('m.id', 'f.id')} AND f.deliveries_max > 0
    RETURNING ${EVENT_COLUMNS}, f.dies, f.consumers, f.delivered, m.reason, m.detail, m.replace_key,
      CASE WHEN f.dies THEN m.body END AS body),
  requeued_jobs AS (${EVENTS.requeue(jobsIn('failed', 'NOT dies'))}),
  failed_jobs AS (${EVENTS.fail(jobsIn('failed', 'dies'))})
  SELECT queue, name AS id, dies AS "isDead", false AS "isCancelled", replace_key AS "replaceKey"
  FROM failed
  UNION ALL
  SELECT queue, name, false, true, NULL
  FROM cancelled`

/** The stored error gets the same time as the new entry in the log of attempts. */
export const failDelivery = statement<
  Claimed & PostgresFailure & { reasonCode?: string | undefined },
  PostgresOutcome & LeftFlight
>(`
  WITH failure AS MATERIALIZED (
    SELECT m.id, allowed AS deliveries_max, m.attempt,
      NOT @requeue::boolean OR m.attempt >= allowed AS dies,
      @reason::text AS reason, @reasonCode::text AS reason_code,
      @detail::text AS detail,
      coalesce(@consumers::text[], m.consumers) AS blamed,
      m.consumers, ${DELIVERED_AT} AS delivered,
      coalesce(@delaySeconds::float8, ${BACKOFF_SECONDS}) AS wait
    FROM mpreg.message m
    JOIN mpreg.queue q ON q.number = m.queue,
    LATERAL (SELECT m.deliveries_max + (@isPostponed::boolean IS TRUE
      AND coalesce(m.postponed, now()) > now() - interval '${JOB_POSTPONED_SECONDS} s'
      AND m.deliveries_max > 1 AND m.is_job)::integer AS allowed) postponement
    WHERE ${CLAIMED}
    FOR UPDATE OF m),
  thrown AS (
    INSERT INTO mpreg.job_part (queue, job, name, value)
    SELECT j.queue, j.name, '${JOB_PARTS.error}', format('{"attempt":%s,"ended_at":%s,"error":%s}',
      f.attempt, to_jsonb(date_part('epoch', now())), @errorJson::text)
    FROM failure f, mpreg.job j
    WHERE @errorJson IS NOT NULL AND f.deliveries_max > 0 AND j.queue = @queue AND j.name = @id
    ON CONFLICT (queue, job, name) DO UPDATE SET value = excluded.value),
  ${APPLY_FAILURES}`)

type Sweep = Bounds & { readonly cluster: string }

/** Locks the overdue messages of the queue `q` that meet the condition, as the table `m`. */
const lockOverdue = (condition: string, columns: string): string => `LATERAL (
      SELECT locked.*
      FROM (
          SELECT ctid AS tid FROM mpreg.message
          WHERE queue = q.number AND ${TIMED} AND due <= now() AND ${condition}) overdue,
        ${locked('overdue.tid', `due <= now() AND ${condition}`, columns)}
      LIMIT ${OVERDUE_AT_ONCE}) m`

/** See delivery-leases.ts. */
const MAY_TIME_OUT = `consumers IS NOT NULL AND (
            NOT mpreg.is_leased(owner, consumers, due, pulled_for)
            OR (owner = @owner::text OR @judgesOthers::boolean)
              AND due <= to_timestamp(@judgedUntilMs::float8 / 1000))`

/**
 * Replaces the leases of overdue deliveries with a last deadline, by which a live replica has
 * recovered from an outage. A delivery without an owner has no lease, until it is extended.
 */
export const revokeLeases = statement<Sweep>(`
  WITH moved AS (
    UPDATE mpreg.message m
    SET ${movedDeadline(`now() + interval '${RECOVERY_SECONDS} s'`)}, owner = NULL
    WHERE m.id = ANY (ARRAY(
      SELECT m.id
      FROM mpreg.queue q
      CROSS JOIN ${lockOverdue('consumers IS NOT NULL AND mpreg.is_leased(owner, consumers, due, pulled_for)', 'id')}
      WHERE q.cluster = @cluster))
    RETURNING ${MOVED_COLUMNS})
  ${keepStart(jobsIn('moved'))}`)

/**
 * Fails the deliveries that no consumer acknowledged in time. Deliveries of a dead replica have no
 * owner, and are retried without back-off because they have already waited.
 */
export const reclaimOverdue = statement<
  Sweep & LeaseVerdict & { owner: string },
  PostgresOutcome & LeftFlight
>(`
  WITH failure AS MATERIALIZED (
    SELECT m.id, m.deliveries_max,
      m.attempt >= m.deliveries_max AS dies,
      'Max retries exceeded' AS reason, 'exhausted' AS reason_code,
      'nobody acknowledged it in time' AS detail,
      m.consumers AS blamed, m.consumers, ${DELIVERED_AT} AS delivered,
      CASE WHEN m.owner IS NULL THEN 0 ELSE ${BACKOFF_SECONDS} END AS wait
    FROM mpreg.queue q
    CROSS JOIN ${lockOverdue(MAY_TIME_OUT, 'id, attempt, deliveries_max, consumers, owner, due, extended, pulled_for, pushed_for')}
    WHERE q.cluster = @cluster),
  ${APPLY_FAILURES}`)

/**
 * Marks delayed messages as ready once their delay is over. It also advances the order keys that
 * their own transactions could not advance.
 */
export const promoteDelayed = statement<Sweep, { queue: number }>(`
  WITH promoted AS (
    UPDATE mpreg.message SET due = NULL
    WHERE id = ANY (ARRAY(
      SELECT m.id
      FROM mpreg.queue q
      CROSS JOIN ${lockOverdue('consumers IS NULL AND NOT is_replaced', 'id')}
      WHERE q.cluster = @cluster))
    RETURNING queue),
  advanced AS (
    DELETE FROM mpreg.key_change
    WHERE ctid = ANY (ARRAY(
      SELECT CASE WHEN mpreg.advance_key(queue, key) THEN tid END
      FROM (
        SELECT ctid AS tid, queue, key FROM mpreg.key_change
        ORDER BY writer LIMIT ${OVERDUE_AT_ONCE} FOR UPDATE SKIP LOCKED) changed))
    RETURNING queue)
  SELECT queue FROM promoted
  UNION ALL
  SELECT queue FROM advanced`)
