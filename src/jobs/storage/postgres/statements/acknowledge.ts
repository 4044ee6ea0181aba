/**
 * The SQL that acknowledges messages in bulk. Each piece defines the table `settled` of a WITH
 * clause, so that it can also be part of a fetch. Its only value is {@link Settled} as JSON text.
 */

import { lookedUp } from '../../../../core/storage/postgres/looked-up.ts'
import { type Statement, statement } from '../../../../core/storage/postgres/statement.ts'
import { DEADLINE, DELIVERED_AT, HAS_TIME } from '../functions/fragments.ts'
import { EVENT_COLUMNS, EVENTS, jobsIn } from '../life-cycle.ts'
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
  place: number,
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

const DELIVERY = `c.place, ${EVENT_COLUMNS}, m.consumers, m.key, ${DELIVERED_AT} AS delivered`

/**
 * See refused-completion.ts. A cancellation is noted on the message, because the statement sees the
 * latest version only of the row that it deletes.
 */
const IS_REFUSED = `(c.token IS NOT NULL AND c.attempt IS NOT NULL AND m.deliveries_max > 0
        AND (m.job_facts->>'cancelledIn' = c.token OR ${DEADLINE} <= now()))`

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
    RETURNING ${DELIVERY}, NULL::text AS result),
  completed AS (${EVENTS.complete(jobsIn('removed'))}),
  settled AS (SELECT json_build_array(${REMOVED})::text AS body)`,

  /** This also stores the results of the messages' jobs, so that each row changes once. */
  complete: `
  removed AS (
    DELETE FROM mpreg.message m
    USING ${batchOf({ ...CLAIMS, result: '@results json text' })} c
    WHERE ${lookedUp('m.queue', 'c.queue')} AND m.name = c.name AND ${HAS_TIME}
      AND c.consumer = ANY (m.consumers) AND (c.attempt IS NULL OR m.attempt = c.attempt)
      AND (c.token IS NULL OR m.token = c.token)
      AND ${IS_REFUSED} IS NOT TRUE
    RETURNING ${DELIVERY}, c.result),
  completed AS (${EVENTS.complete(jobsIn('removed'))}
    RETURNING e.place, progress, progress_count, submitted, signals),
  settled AS (
    SELECT json_build_array(${REMOVED}, (
      SELECT json_agg(json_build_array(place, progress, progress_count,
        (1e6::float8 * date_part('epoch', now() - submitted))::bigint, signals))
      FROM completed))::text AS body)`,
} as const

export type Settling = keyof typeof SETTLING

const alone = (settling: Settling): Statement<ClaimColumns, { readonly body: string }> =>
  statement(`WITH ${SETTLING[settling]} SELECT body FROM settled`)

export const settle = { acknowledge: alone('acknowledge'), complete: alone('complete') } as const
