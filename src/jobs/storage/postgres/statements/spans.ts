/** Statements that keep the cursors up to date, and the SQL with which others use them. */
import { statement } from '../../../../core/storage/postgres/statement.ts'
import { UNPARKED } from '../key-schema.ts'
import { READY } from './message-states.ts'

/** Where the searches of a statement begin. */
export interface Bounds {
  /** A JSON object with a list of spans for each queue number. Other queues are read whole. */
  readonly spans: string
  /** No deadline is earlier than this time, in Unix seconds. Null means that none is known. */
  readonly dueFloor: number | null
}

const floorOf = (seconds: string): string =>
  `coalesce(to_timestamp(${seconds}::float8), '-infinity')`
export const WAKE_FLOOR = floorOf('@wakeFloor')

/**
 * Makes the planner use the partial index that has this predicate, whatever the statistics say. It
 * drops a condition that the index implies, and so charges the costly call only to other indexes.
 * This does not work in a query that locks rows, which must use {@link locked} instead.
 */
export const byIndexOf = (predicate: string): string =>
  `${predicate} AND (${predicate} OR mpreg.costly(id))`

/** Matches the messages that are delayed or in flight. */
export const TIMED = `${byIndexOf('due IS NOT NULL')} AND due >= ${floorOf('@dueFloor')}`

/**
 * Returns the table `locked` for a FROM clause. It has the row whose `ctid` is given, unless
 * another transaction has locked it, or has just changed it so that it no longer meets the
 * condition.
 */
export const locked = (tid: string, condition: string, columns = 'id'): string => `LATERAL (
      SELECT ${columns} FROM mpreg.message
      WHERE ctid = ${tid} AND coalesce(${condition}, false)
      FOR UPDATE SKIP LOCKED) locked`

/** Selects the spans of one queue from {@link Bounds.spans}. */
export const spansOf = (queue: string): string =>
  `coalesce(@spans::jsonb -> ${queue}::text, '[{}]')`

/**
 * Returns the tables `span` and `ready` for a FROM clause. They yield the ready messages of a queue
 * in the order of delivery, and read no more than the statement consumes.
 */
export function readyIn(queue: string, spans: string, columns: string, perSpan?: string): string {
  return inSpans(`queue = ${queue} AND ${byIndexOf(READY)}`, spans, columns, perSpan)
}

/** Like {@link readyIn}, without the messages that are parked behind their order key. */
export function unparkedIn(queue: string, spans: string, columns: string): string {
  return inSpans(`queue * 1 = ${queue} AND ${byIndexOf(UNPARKED)}`, spans, columns)
}

/**
 * An index scan stops at the last id of a span only if it compares the rank for equality, so there
 * are two scans, of which each span uses one. An unknown `LIMIT` makes the planner prefer the index
 * that is already in order.
 */
function inSpans(
  condition: string,
  spans: string,
  columns: string,
  perSpan = '(SELECT NULL::bigint)',
): string {
  const scan = (where: string): string => `(
        SELECT ${columns} FROM mpreg.message
        WHERE ${condition} AND ${where}
        ORDER BY rank DESC, id LIMIT ${perSpan})`
  return `jsonb_to_recordset(${spans})
      AS span (rank bigint, "fromId" bigint, "toId" bigint, above bigint, below bigint),
    LATERAL (
      ${scan(`span.rank IS NOT NULL
          AND rank = span.rank AND id >= span."fromId" AND id < span."toId"`)}
      UNION ALL
      ${scan(`span.rank IS NULL
          AND rank > coalesce(span.above, -9223372036854775807)
          AND rank < coalesce(span.below, 9223372036854775807)`)}
    ) ready`
}

export interface Probe {
  /** This changes when the server restarts, and when the table is restored. */
  readonly epoch: string
  readonly lastId: number
  /** The time in Unix seconds. */
  readonly now: number
  /** The open transactions that may have changed messages, separated by spaces. */
  readonly writers: string
}

const LAST_ID = "coalesce(pg_sequence_last_value('mpreg.message_id_seq'), 0)"
const EPOCH =
  "concat(date_part('epoch', pg_postmaster_start_time()), ' ', to_regclass('mpreg.message')::oid)"

/**
 * A transaction locks the table before it draws an id, so the locks are read after the sequence.
 * A transaction that was prepared for a two-phase commit has no process, and may have a new name.
 */
export const probeWriters = statement<{ idsMin: number }, Probe>(`
  WITH sequence AS MATERIALIZED (
    SELECT ${LAST_ID} AS last_id)
  SELECT last_id AS "lastId", date_part('epoch', now()) AS now,
    ${EPOCH} AS epoch,
    (
      SELECT coalesce(
        string_agg(CASE WHEN pid IS NULL THEN 'prepared' ELSE virtualtransaction END, ' '), '')
      FROM pg_locks
      WHERE last_id >= @idsMin::bigint
        AND relation = to_regclass('mpreg.message') AND mode = 'RowExclusiveLock'
        AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
    ) AS writers
  FROM sequence`)

/** Asks whether a probe is too old, or whether the ids, the clock or the server have moved on. */
export const isProbeOutdated = statement<Partial<Probe> & { ids: number; seconds: number }>(`
  SELECT ${LAST_ID} - @lastId::bigint NOT BETWEEN 0 AND @ids::bigint - 1
    OR date_part('epoch', now()) - @now::float8 NOT BETWEEN 0 AND @seconds::float8
    OR ${EPOCH} <> @epoch::text`)

export interface SurveyParameters extends Bounds {
  readonly cluster: string
  readonly wakeFloor: number | null
  /** Live messages are reported in blocks of this many ids. */
  readonly blockIds: number
  /** The number of ready messages to read from each span. */
  readonly perSpan: number
  readonly aheadSeconds: number
  /** These ids are examined whatever the bounds say. */
  readonly auditFromId: number
  readonly auditToId: number
}

export interface Surveyed {
  readonly queue: number
  /** A JSON list of `[rank, block]`. */
  readonly blocks: string
  /** A JSON list of `[span, rank, id]`, with the last message of each span that has more. */
  readonly stops: string
  /** The earliest deadline of this queue's messages, and of all suspended jobs, in Unix seconds. */
  readonly firstDue: number | null
  readonly firstWake: number | null
}

const DUE_SOON = "due <= now() + @aheadSeconds::float8 * interval '1 s'"

/** Finds the messages that are ready or in flight, or whose delay will soon be over. */
export const surveyQueues = statement<SurveyParameters, Surveyed>(`
  WITH audited AS MATERIALIZED (
    SELECT queue + 0 AS queue, rank, id / @blockIds::bigint AS block, min(due) AS due
    FROM mpreg.message
    WHERE id >= @auditFromId::bigint AND id < @auditToId::bigint AND died IS NULL
      AND (due IS NULL OR consumers IS NOT NULL OR ${DUE_SOON})
    GROUP BY 1, 2, 3)
  SELECT number AS queue, found.*, (
      SELECT date_part('epoch', min(wake)) FROM mpreg.job
      WHERE state = 'suspended' AND wake >= ${WAKE_FLOOR}
    ) AS "firstWake"
  FROM mpreg.queue q, LATERAL (
    WITH front AS MATERIALIZED (
      SELECT to_json(span)::text AS span, ready.*
      FROM ${readyIn(
        'q.number',
        spansOf('q.number'),
        `rank, id, row_number() OVER (ORDER BY rank DESC, id ROWS UNBOUNDED PRECEDING) AS place`,
        '@perSpan::bigint',
      )}),
    live AS (
      SELECT rank, block, min(due) AS due FROM (
        SELECT rank, id / @blockIds AS block, NULL::timestamptz AS due FROM front
        UNION ALL
        SELECT rank, id / @blockIds, due FROM mpreg.message
        WHERE queue = q.number AND ${TIMED} AND (consumers IS NOT NULL OR ${DUE_SOON})
        UNION ALL
        SELECT rank, block, due FROM audited WHERE queue = q.number) each_live
      GROUP BY rank, block)
    SELECT coalesce(json_agg(json_build_array(rank, block)), '[]')::text AS blocks,
      (
        SELECT coalesce(json_agg(json_build_array(json_strip_nulls(span::json), rank, id)), '[]')
        FROM front WHERE place = @perSpan
      )::text AS stops,
      date_part('epoch', min(due)) AS "firstDue"
    FROM live) found
  WHERE cluster = @cluster`)
