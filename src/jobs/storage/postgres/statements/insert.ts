/** Statements that add messages in bulk. */

import { statement } from '../../../../core/storage/postgres/statement.ts'
import { checksEncryptionOf } from '../functions/required-encryption.ts'
import { REPLACEABLE, UNDELIVERED } from '../key-schema.ts'
import { ENTERING_COLUMNS, EVENT_COLUMNS, EVENTS, enqueueAdded, jobsIn } from '../life-cycle.ts'
import type { PostgresAdded, PostgresMessage } from '../queue-store-types.ts'
import { batchOf, column, jsonTexts } from './batches.ts'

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

/** The columns that every new message has, and that {@link columnsOf} gives. */
export const NEW_MESSAGES = {
  name: '@newIds text',
  topic: '@newTopics text',
  rank: '@ranks bigint',
  body: '@bodies json text',
  deliveries_max: '@deliveriesMax integer',
  pulled_for: '@pulledSeconds float8',
  pushed_for: '@pushedSeconds float8',
  job_facts: '@jobFacts jsonb',
  tags: '@tags jsonb',
  priority: '@priorities bigint',
  max_retries: '@maxRetries bigint',
} as const

export type NewMessages = ReturnType<typeof columnsOf>

export function columnsOf(messages: readonly PostgresMessage[]) {
  return {
    newIds: messages.map(({ id }) => id),
    newTopics: column(messages, ({ topic }) => topic),
    ranks: column(messages, ({ rank }) => rank),
    bodies: jsonTexts(messages.map(({ body }) => body)),
    deliveriesMax: column(messages, ({ deliveriesMax }) => deliveriesMax),
    pulledSeconds: column(messages, ({ pulledSeconds }) => pulledSeconds),
    pushedSeconds: column(messages, ({ pushedSeconds }) => pushedSeconds),
    jobFacts: column(messages, ({ jobFacts }) => jobFacts && JSON.stringify(jobFacts)),
    tags: column(messages, ({ tags }) => tags && JSON.stringify(tags)),
    priorities: column(messages, ({ priority }) => priority),
    maxRetries: column(messages, ({ maxRetries }) => maxRetries),
  }
}

/** A batch without jobs gets a statement that leaves the table of jobs alone. */
export type BatchContents = 'messages' | 'jobs'

export const contentsOf = (messages: readonly PostgresMessage[]): BatchContents =>
  messages.some(({ jobFacts }) => jobFacts !== undefined) ? 'jobs' : 'messages'

const STORED = { ...NEW_MESSAGES, queue: '@queue integer', key: '@key text' }
const SENT = { ...STORED, delay: '@delaySeconds float8' }
const NAMES = Object.keys(STORED).join(', ')
const CHECKS_ENCRYPTION = checksEncryptionOf('@queue::integer[]')
const DUE = "CASE WHEN delay > 0 THEN now() + delay * interval '1 s' END"

const INSERT_PLAIN = `
  INSERT INTO mpreg.message AS m (${NAMES}, is_job, delay_seconds, due)
  SELECT ${NAMES}, job_facts IS NOT NULL, delay, ${DUE}
  FROM ${batchOf(SENT)} s
  WHERE ${CHECKS_ENCRYPTION}
  ORDER BY place`

/**
 * Adds messages that have no fingerprint, repeat key, fair key or replace key. Their ids have just
 * been generated, so it saves the check for a conflict, and fails as a whole if there is one.
 */
export const insertPlain = {
  messages: statement<Columns>(INSERT_PLAIN),
  jobs: statement<Columns>(`
  WITH added AS (${INSERT_PLAIN} RETURNING ${ENTERING_COLUMNS}),
  ${enqueueAdded('added', 'new')}
  SELECT count FROM held`),
} as const

/** The parts with which a batch moves the schedules of its ticks on. Other batches do without. */
const TICKS = {
  columns: {
    schedule: '@schedule text',
    tick: '@tickMs bigint',
    next_tick: '@nextTickMs bigint',
    schedule_body: '@scheduleBody text',
  },
  condition: `
      AND (schedule IS NULL OR EXISTS (
        SELECT FROM mpreg.schedule t
        WHERE t.queue = s.queue AND t.name = s.schedule AND t.due = s.tick
          AND t.body = s.schedule_body
        FOR UPDATE))`,
  writes: `
  advanced AS (
    UPDATE mpreg.schedule t SET due = s.next_tick
    FROM s JOIN added USING (queue, name)
    WHERE t.queue = s.queue AND t.name = s.schedule AND s.next_tick IS NOT NULL),
  finished AS (
    DELETE FROM mpreg.schedule t
    USING s JOIN added USING (queue, name)
    WHERE t.queue = s.queue AND t.name = s.schedule AND s.next_tick IS NULL),`,
}

/**
 * Adds each message whose fingerprint and repeat key are new, and removes the messages that it
 * replaces. A message that is not added leaves no fingerprint, because otherwise a retry would be
 * told that it is already stored.
 */
const checked = (contents: BatchContents, ticks?: typeof TICKS) =>
  statement<Columns, Inserted>(`
  WITH s AS (
    SELECT *
    FROM ${batchOf({
      ...SENT,
      ...ticks?.columns,
      fingerprint: '@fingerprint text',
      fingerprint_seconds: '@fingerprintSeconds float8',
      repeat_key: '@repeatKey text',
      repeat_seconds: '@repeatSeconds float8',
      fair_key: '@fairKey text',
      replace_key: '@replaceKey text',
      must_replace: '@mustReplace boolean',
    })} s
    WHERE NOT EXISTS (
        SELECT FROM mpreg.fingerprint f
        WHERE f.queue = s.queue AND f.text IN (s.fingerprint, s.repeat_key)
          AND coalesce(f.ends > now(), false)
        OFFSET 0)
      AND NOT EXISTS (
        SELECT FROM mpreg.message m WHERE m.queue = s.queue AND m.name = s.name OFFSET 0)
      AND (NOT must_replace OR EXISTS (
        SELECT FROM mpreg.message m
        WHERE m.queue + 0 = s.queue AND m.replace_key = s.replace_key AND ${REPLACEABLE}))
      AND (SELECT set_config('lock_timeout', @lockTimeout::text, true)) IS NOT NULL${ticks?.condition ?? ''}),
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
    INSERT INTO mpreg.message AS m (${NAMES}, fair_key, replace_key, is_job, delay_seconds, due)
    SELECT ${NAMES}, fair_key, replace_key, job_facts IS NOT NULL, delay, ${DUE}
    FROM s
    WHERE ${CHECKS_ENCRYPTION} AND CASE (
        SELECT count(*) FROM fresh WHERE fresh.queue = s.queue AND text IN (fingerprint, repeat_key))
      WHEN num_nonnulls(fingerprint, repeat_key) THEN true
      WHEN 0 THEN false
      -- Another node was faster with one of the two. Dividing by zero undoes the whole statement,
      -- and the caller runs it again.
      ELSE 1 / (num_nonnulls(fingerprint, repeat_key) - 2) = 1
    END
    ORDER BY place
    ON CONFLICT (queue, name) DO NOTHING
    RETURNING ${ENTERING_COLUMNS}),
  ${contents === 'jobs' ? `${enqueueAdded('added', 'any')},` : ''}${ticks?.writes ?? ''}
  -- This waits for no lock, so an open transaction that replaces a message delays no node. A locked
  -- message is being delivered, or being replaced by another sender.
  replaced AS (
    DELETE FROM mpreg.message m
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
    RETURNING ${EVENT_COLUMNS}),
  removed AS (${EVENTS.remove(jobsIn('replaced'))})
  SELECT queue, name, false AS "isReplaced" FROM added
  ${contents === 'jobs' ? 'WHERE (SELECT count FROM held) >= 0' : ''}
  UNION ALL
  SELECT queue, name, true FROM replaced`)

export const insertChecked = { messages: checked('messages'), jobs: checked('jobs') } as const
export const insertWithTicks = checked('jobs', TICKS)

/** Finds the existing message that caused a new one to be rejected as a duplicate or a repeat. */
export const findOriginal = statement<
  { queue: number; fingerprint: string | undefined; repeatKey: string | undefined },
  PostgresAdded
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
