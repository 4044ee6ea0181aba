/**
 * Statements that add messages in bulk. Each parameter is an array with one entry for each message,
 * and is named after a field of `SharedMessage`.
 */
import { REPLACEABLE, UNDELIVERED } from '../key-schema.ts'
import type { SharedAdded } from '../shared-queue-store.ts'
import { statement } from '../statement.ts'

type Columns = Readonly<Record<string, unknown>>

export interface Inserted {
  readonly queue: number
  readonly name: string
  /**
   * If true, this row is not an added message, but one that was removed because an added message
   * replaced it.
   */
  readonly isReplaced?: boolean
}

const ARRAYS = `@queue::integer[], @id::text[], @topic::text[], @rank::bigint[], @key::text[],
      @body::text[], @deliveriesMax::integer[], @pulledSeconds::float8[], @pushedSeconds::float8[],
      @jobFacts::jsonb[], @delaySeconds::float8[]`
const NAMES =
  'queue, name, topic, rank, key, body, deliveries_max, pulled_for, pushed_for, job_facts'
const DUE = "CASE WHEN delay > 0 THEN now() + delay * interval '1 s' END"

/** Adds messages that have no fingerprint, repeat key, fair key or replace key. */
export const insertPlain = statement<Columns, Inserted>(`
  INSERT INTO mpreg.message (${NAMES}, due)
  SELECT ${NAMES}, ${DUE}
  FROM unnest(${ARRAYS})
    WITH ORDINALITY AS s (${NAMES}, delay, place)
  ORDER BY place
  ON CONFLICT (queue, name) DO NOTHING
  RETURNING queue, name`)

/**
 * Adds each message whose fingerprint and repeat key are new, and removes the messages that it
 * replaces. A message that is not added leaves no fingerprint, because otherwise a retry would be
 * told that it is already stored.
 */
export const insertChecked = statement<Columns, Inserted>(`
  WITH s AS (
    SELECT *
    FROM unnest(${ARRAYS},
      @fingerprint::text[], @fingerprintSeconds::float8[],
      @repeatKey::text[], @repeatSeconds::float8[],
      @fairKey::text[], @replaceKey::text[], @mustReplace::boolean[])
      WITH ORDINALITY AS s (${NAMES}, delay,
        fingerprint, fingerprint_seconds, repeat_key, repeat_seconds,
        fair_key, replace_key, must_replace, place)
    WHERE NOT EXISTS (
        SELECT FROM mpreg.fingerprint f
        WHERE f.queue = s.queue AND f.text IN (s.fingerprint, s.repeat_key) AND f.ends > now())
      AND NOT EXISTS (SELECT FROM mpreg.message m WHERE m.queue = s.queue AND m.name = s.name)
      AND (NOT must_replace OR EXISTS (
        SELECT FROM mpreg.message m
        WHERE m.queue + 0 = s.queue AND m.replace_key = s.replace_key AND ${REPLACEABLE}))
      AND (SELECT set_config('lock_timeout', @lockTimeout::text, true)) IS NOT NULL),
  fresh AS (
    INSERT INTO mpreg.fingerprint AS f (queue, text, message, ends)
    SELECT queue, text, name, now() + seconds * interval '1 s'
    FROM s,
      LATERAL (VALUES (fingerprint, fingerprint_seconds), (repeat_key, repeat_seconds))
        AS v (text, seconds)
    WHERE text IS NOT NULL
    ON CONFLICT (queue, text) DO UPDATE SET message = excluded.message, ends = excluded.ends
    WHERE f.ends <= now()
    RETURNING f.queue, f.text),
  added AS (
    INSERT INTO mpreg.message (${NAMES}, fair_key, replace_key, due)
    SELECT ${NAMES}, fair_key, replace_key, ${DUE}
    FROM s
    WHERE CASE (
        SELECT count(*) FROM fresh WHERE fresh.queue = s.queue AND text IN (fingerprint, repeat_key))
      WHEN num_nonnulls(fingerprint, repeat_key) THEN true
      WHEN 0 THEN false
      -- Another node was faster with one of the two. Dividing by zero undoes the whole statement,
      -- and the caller runs it again.
      ELSE 1 / (num_nonnulls(fingerprint, repeat_key) - 2) = 1
    END
    ORDER BY place
    ON CONFLICT (queue, name) DO NOTHING
    RETURNING queue, name, replace_key),
  -- This waits for no lock, so an open transaction that replaces a message delays no node. A locked
  -- message is being delivered, or being replaced by another sender.
  replaced AS (
    DELETE FROM mpreg.message
    WHERE id = ANY (ARRAY(
      SELECT id FROM mpreg.message
      WHERE id = ANY (ARRAY(
          SELECT m.id
          FROM added a,
            LATERAL (
              SELECT id FROM mpreg.message
              WHERE queue + 0 = a.queue AND replace_key = a.replace_key AND ${REPLACEABLE}
              ORDER BY -id
              OFFSET 0) m
          WHERE a.replace_key IS NOT NULL))
        AND ${UNDELIVERED}
      FOR UPDATE SKIP LOCKED))
    RETURNING queue, name)
  SELECT queue, name, false AS "isReplaced" FROM added
  UNION ALL
  SELECT queue, name, true FROM replaced`)

/** Finds the existing message that caused a new one to be rejected as a duplicate or a repeat. */
export const findOriginal = statement<
  { queue: number; fingerprint: string | undefined; repeatKey: string | undefined },
  SharedAdded
>(`
  SELECT message AS id, false AS "isNew", text IS NOT DISTINCT FROM @repeatKey::text AS "isRepeated"
  FROM mpreg.fingerprint
  WHERE queue = @queue AND text IN (@fingerprint::text, @repeatKey) AND ends > now()
  ORDER BY text = @repeatKey DESC NULLS LAST
  LIMIT 1`)

export const findFingerprints = statement<
  { queue: number; texts: readonly string[] },
  { text: string; message: string }
>(`
  SELECT f.text, f.message
  FROM unnest(@texts::text[]) AS k (text),
    LATERAL (SELECT * FROM mpreg.fingerprint WHERE queue = @queue AND text = k.text LIMIT 1) f
  WHERE f.ends > now()`)
