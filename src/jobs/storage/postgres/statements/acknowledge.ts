/**
 * The SQL that acknowledges messages in bulk. Each piece defines the table `settled` of a WITH
 * clause, so that it can also be part of a fetch. Its only value is {@link Settled} as JSON text.
 */

import { lookedUp } from '../../../../core/storage/postgres/looked-up.ts'
import { type Statement, statement } from '../../../../core/storage/postgres/statement.ts'
import { DELIVERED_AT, HAS_TIME } from '../functions/fragments.ts'
import { batchOf } from './batches.ts'

/** The columns of the acknowledgements. See batches.ts. */
export interface ClaimColumns {
  readonly queues: readonly (number | null)[]
  readonly ids: readonly string[]
  readonly attempts: readonly (number | null)[]
  readonly tokens: readonly (string | null)[]
  readonly claimants: readonly (string | null)[]
  readonly results: string | undefined
  readonly owner: string
}

/**
 * The messages that were removed, and the jobs that were completed. Either list is null if it is
 * empty. `place` counts the acknowledgements from 1. Times are whole microseconds, which the server
 * prints faster than fractions.
 */
export type Settled = readonly [
  removed:
    | readonly (readonly [place: number, hasKey: boolean, us: number, attempt: number])[]
    | null,
  completed?: readonly CompletedJob[] | null,
]

export type CompletedJob = readonly [
  queue: number,
  id: string,
  progress: readonly string[],
  progressCount: number,
  us: number,
  signals: number,
]

const CLAIMS = {
  queue: '@queues integer',
  name: '@ids text',
  attempt: '@attempts integer',
  consumer: '@claimants text',
  token: '@tokens text',
}

const REMOVED = `(
      SELECT json_agg(json_build_array(place, key IS NOT NULL,
        (1e6::float8 * date_part('epoch', now() - delivered))::bigint, attempt))
      FROM removed)`

export const SETTLING = {
  acknowledge: `
  removed AS (
    DELETE FROM mpreg.message m
    USING ${batchOf(CLAIMS)} c
    WHERE ${lookedUp('m.queue', 'c.queue')} AND m.name = c.name
      AND m.consumers IS NOT NULL AND ${HAS_TIME}
      AND (c.attempt IS NULL OR m.attempt = c.attempt) AND (c.token IS NULL OR m.token = c.token)
      AND CASE
        WHEN c.consumer IS NULL THEN m.consumers = '{}' AND m.owner = @owner::text
        ELSE c.consumer = ANY (m.consumers)
      END
    RETURNING c.place, m.key, m.attempt, ${DELIVERED_AT} AS delivered),
  settled AS (SELECT json_build_array(${REMOVED})::text AS body)`,

  /** This also stores the results of the messages' jobs, so that each row changes once. */
  complete: `
  removed AS (
    DELETE FROM mpreg.message m
    USING ${batchOf({ ...CLAIMS, result: '@results json text' })} c
    WHERE ${lookedUp('m.queue', 'c.queue')} AND m.name = c.name AND ${HAS_TIME}
      AND c.consumer = ANY (m.consumers) AND (c.attempt IS NULL OR m.attempt = c.attempt)
      AND (c.token IS NULL OR m.token = c.token)
    RETURNING c.place, c.result, m.queue, m.name, m.attempt, m.consumers, m.key,
      ${DELIVERED_AT} AS delivered,
      m.deliveries_max > 0 AND starts_with(m.body, '[ ') AS is_open_job),
  completed AS (
    -- Every such message has a job, so this always updates. Unlike a join, it is sure to find each
    -- job by its primary key, whatever the statistics say.
    INSERT INTO mpreg.job AS j (queue, name, state, ended, attempts, result, attempt_log)
    SELECT queue, name, 'completed', now(), attempt, result, mpreg.with_attempt('[]', attempt,
      consumers, delivered, NULL)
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
    SELECT json_build_array(${REMOVED}, (
      SELECT json_agg(json_build_array(queue, name, progress, progress_count,
        (1e6::float8 * date_part('epoch', now() - submitted))::bigint, signals))
      FROM completed))::text AS body)`,
} as const

export type Settling = keyof typeof SETTLING

const alone = (settling: Settling): Statement<ClaimColumns, { readonly body: string }> =>
  statement(`WITH ${SETTLING[settling]} SELECT body FROM settled`)

export const settle = { acknowledge: alone('acknowledge'), complete: alone('complete') } as const
