/**
 * Statements about dead letters. A move reserves a dead letter by writing its name to `reporter`,
 * and the end of the reservation to `reported`.
 */

import { lookedUp } from '../../../../core/storage/postgres/looked-up.ts'
import { statement } from '../../../../core/storage/postgres/statement.ts'
import type { DeadLetterReason } from '../../../wire/index.ts'
import { LETTERS_AT_ONCE } from '../../queue-store.ts'
import { OWN_DELIVERIES_MAX } from '../functions/fragments.ts'
import { enqueueRedriven, REDRIVEN_COLUMNS } from '../life-cycle.ts'
import type { PostgresLetter, PostgresLetterNote, PostgresMessage } from '../queue-store-types.ts'
import type { MovedIds } from './backlog.ts'
import { HAS_KNOWN_OPTIONS, type KnownOptions } from './known-options.ts'
import { DEAD } from './message-states.ts'

/** The values of the column `reason_code`, by the words in `reason`. */
export const REASON_CODES: Readonly<Record<string, string>> = {
  'No subscribers': 'unwanted',
  'All deliveries failed': 'undeliverable',
  'Max retries exceeded': 'exhausted',
  'Rejected by consumer': 'rejected',
} satisfies Record<DeadLetterReason, string>

interface Selection {
  readonly queue: number
  /** Null means no limit. */
  readonly max: number | null
  /** Undefined selects every id. */
  readonly ids: readonly string[] | undefined
}

const LETTER_COLUMNS = `body, reason, detail, attempt AS attempts,
    to_json(consumers)::text AS consumers,
    extract(epoch FROM died)::float8 AS "diedAt"`
export const UNRESERVED =
  "NOT (coalesce(starts_with(reporter, '(operator) '), false) AND reported > now())"

export const listLetters = statement<Selection, PostgresLetter>(`
  SELECT ${LETTER_COLUMNS}
  FROM mpreg.message
  WHERE queue = @queue AND ${DEAD} AND (@ids::text[] IS NULL OR name = ANY (@ids))
  ORDER BY died, id
  LIMIT @max`)

export const listLetterErrors = statement<{ queue: number; after: string }, PostgresLetterNote>(`
  SELECT name AS id, reason, detail, extract(epoch FROM died)::float8 AS "diedAt",
         json_build_array(died, id)::text AS position
  FROM mpreg.message letter
  WHERE queue = @queue AND ${DEAD}
    AND (died, id) > ((@after::json->>0)::timestamptz, (@after::json->>1)::bigint)
  ORDER BY died, letter.id
  LIMIT ${LETTERS_AT_ONCE}`)

export const deleteLetters = statement<KnownOptions & { queue: number; ids: readonly string[] }>(`
  DELETE FROM mpreg.message
  WHERE queue = @queue AND name = ANY (@ids::text[]) AND ${DEAD}
    AND ${UNRESERVED} AND ${HAS_KNOWN_OPTIONS}
  RETURNING id`)

export const reserveLetters = statement<MovedIds & { seconds: number }, PostgresLetter>(`
  WITH reserved AS (
    UPDATE mpreg.message
    SET reporter = @mover::text, reported = now() + @seconds::float8 * interval '1 s'
    WHERE queue = @queue AND name = ANY (@ids::text[]) AND ${DEAD}
      AND (reporter = @mover::text OR ${UNRESERVED})
    RETURNING ${LETTER_COLUMNS}, died, id)
  SELECT * FROM reserved
  ORDER BY died, id`)

const RESERVED = `queue = @queue AND name = ANY (@ids::text[]) AND ${DEAD} AND reporter = @mover::text`

export const deleteReservedLetters = statement<MovedIds>(`
  DELETE FROM mpreg.message
  WHERE ${RESERVED}`)

export const releaseLetters = statement<MovedIds>(`
  UPDATE mpreg.message SET reporter = NULL, reported = NULL
  WHERE ${RESERVED}`)

export const insertLetter = statement<
  PostgresMessage & PostgresLetter & { queue: number; reasonCode: string | undefined }
>(`
  INSERT INTO mpreg.message (
    queue, name, topic, rank, key, fair_key, body, job_facts, tags,
    deliveries_max, pulled_for, pushed_for, attempt, reason, detail,
    reason_code, is_job, priority, max_retries, delay_seconds, consumers, died)
  SELECT
    @queue, @id, @topic, @rank, @key, @fairKey, @body, @jobFacts::jsonb, @tags::jsonb,
    @deliveriesMax, @pulledSeconds, @pushedSeconds, @attempts, @reason, @detail,
    @reasonCode, @jobFacts::jsonb IS NOT NULL, @priority, @maxRetries, @delaySeconds,
    ARRAY(SELECT json_array_elements_text(@consumers::json)), to_timestamp(@diedAt::float8)
  ON CONFLICT (queue, name) DO NOTHING`)

export const pruneLetters = statement<KnownOptions & { queue: number; kept: number }>(`
  DELETE FROM mpreg.message
  WHERE id = ANY (ARRAY(
    SELECT id FROM mpreg.message
    WHERE queue = @queue AND ${DEAD} AND ${HAS_KNOWN_OPTIONS}
    ORDER BY died DESC, id DESC
    OFFSET @kept
    FOR UPDATE SKIP LOCKED))
  RETURNING id`)

/**
 * Redrives dead letters. Each gets a new `id`, which puts it at the end of its queue. A job loses
 * the deliveries that it has got by being told to wait.
 */
export const redriveLetters = statement<Selection>(`
  WITH chosen AS MATERIALIZED (
    SELECT id, reason_code FROM mpreg.message
    WHERE queue = @queue AND ${DEAD} AND NOT is_replaced
      AND ${UNRESERVED}
      AND (@ids::text[] IS NULL OR name = ANY (@ids))
    ORDER BY died, id
    LIMIT @max
    FOR UPDATE SKIP LOCKED),
  back AS MATERIALIZED (SELECT *, nextval('mpreg.message_id_seq') AS new_id FROM chosen),
  redriven AS (
    UPDATE mpreg.message m
    SET id = back.new_id, first_id = coalesce(m.first_id, m.id), sent = now(), attempt = 0,
        died = NULL, reason = NULL, reason_code = NULL, detail = NULL, consumers = NULL, postponed = NULL,
        rank = coalesce(m.priority, 0),
        deliveries_max = CASE WHEN m.is_job OR m.postponed IS NOT NULL
          THEN ${OWN_DELIVERIES_MAX} ELSE m.deliveries_max END
    FROM back
    WHERE ${lookedUp('m.id', 'back.id')}
    RETURNING ${REDRIVEN_COLUMNS}, back.reason_code),
  ${enqueueRedriven('redriven')}
  SELECT id FROM redriven WHERE (SELECT count FROM held) >= 0`)
