/**
 * The SQL that acknowledges messages in bulk. Each piece defines the table `settled` of a WITH
 * clause, so that it can also be part of a fetch.
 */
import type { SharedRemoved } from '../shared-queue-store.ts'
import { type Statement, statement } from '../statement.ts'
import { TIMEOUT_SECONDS } from './deliveries.ts'

/** The arrays have one entry for each acknowledgement. */
export interface Claims {
  readonly queues: readonly number[]
  readonly ids: readonly string[]
  readonly attempts: readonly (number | null)[]
  readonly tokens: readonly (string | null)[]
  readonly claimants: readonly (string | null)[]
  readonly results: readonly (string | null)[]
  readonly owner: string
}

/** `place` counts the acknowledgements from 1. */
export type Settled = SharedRemoved & { readonly place: number }

export const SETTLING = {
  acknowledge: `
  settled AS (
    DELETE FROM mpreg.message m
    USING unnest(@queues::integer[], @ids::text[], @attempts::integer[], @claimants::text[],
      @tokens::text[]) WITH ORDINALITY AS c (queue, name, attempt, consumer, token, place)
    WHERE m.queue = c.queue AND m.name = c.name
      AND m.consumers IS NOT NULL AND coalesce(m.due > now(), false)
      AND (c.attempt IS NULL OR m.attempt = c.attempt) AND (c.token IS NULL OR m.token = c.token)
      AND CASE
        WHEN c.consumer IS NULL THEN m.consumers = '{}' AND m.owner = @owner::text
        ELSE c.consumer = ANY (m.consumers)
      END
    RETURNING place,
      m.key IS NOT NULL AS "hasKey",
      1000 * (date_part('epoch', now() - m.due) + ${TIMEOUT_SECONDS}) AS ms)`,

  /** This also stores the results of the messages' jobs, so that each row changes once. */
  complete: `
  removed AS (
    DELETE FROM mpreg.message m
    USING unnest(@queues::integer[], @ids::text[], @attempts::integer[], @claimants::text[],
      @tokens::text[], @results::text[])
      WITH ORDINALITY AS c (queue, name, attempt, consumer, token, result, place)
    WHERE m.queue = c.queue AND m.name = c.name AND coalesce(m.due > now(), false)
      AND c.consumer = ANY (m.consumers) AND (c.attempt IS NULL OR m.attempt = c.attempt)
      AND (c.token IS NULL OR m.token = c.token)
    RETURNING c.place, c.result, m.queue, m.name, m.attempt, m.consumers, m.due, m.pulled_for,
      m.pushed_for, m.key, m.deliveries_max > 0 AND starts_with(m.body, '[ ') AS is_open_job),
  completed AS (
    -- Every such message has a job, so this always updates. Unlike a join, it is sure to find each
    -- job by its primary key, whatever the statistics say.
    INSERT INTO mpreg.job AS j (queue, name, state, ended, attempts, result, attempt_log)
    SELECT queue, name, 'completed', now(), attempt, result, mpreg.with_attempt('[]', attempt,
      consumers, mpreg.delivered_at(due, consumers, pulled_for, pushed_for), NULL)
    FROM removed WHERE is_open_job
    ON CONFLICT (queue, name) DO UPDATE
    SET state = 'completed', ended = now(), attempts = excluded.attempts, result = excluded.result,
        started = NULL, results = '{}',
        attempt_log = CASE WHEN j.attempt_log = '[]' AND j.started IS NULL THEN excluded.attempt_log
          ELSE mpreg.with_attempt(j.attempt_log, excluded.attempts,
            ARRAY[excluded.attempt_log->0->>1],
            coalesce(j.started, to_timestamp((excluded.attempt_log->0->2)::float8)), NULL) END
    WHERE j.state = 'queued'
    RETURNING queue, name, progress, progress_count, submitted, signals),
  settled AS (
    SELECT place, key IS NOT NULL AS "hasKey",
      1000 * date_part('epoch', now() - due + pulled_for * interval '1 s') AS ms,
      attempt AS attempts, to_json(progress)::text AS progress, progress_count AS "progressCount",
      1000 * date_part('epoch', now() - submitted) AS "jobMs", signals
    FROM removed LEFT JOIN completed USING (queue, name))`,
} as const

export type Settling = keyof typeof SETTLING

const alone = (settling: Settling): Statement<Claims, Settled> =>
  statement(`WITH ${SETTLING[settling]} SELECT * FROM settled`)

export const settle = { acknowledge: alone('acknowledge'), complete: alone('complete') } as const
