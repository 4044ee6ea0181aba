/** Statements that hand ready messages to consumers. */

import { type Statement, statement } from '../../../../core/storage/postgres/statement.ts'
import { inSlotStages } from '../job-slots.ts'
import { GIVE_UP, isWanted, mayLeadKey } from '../key-schema.ts'
import { EVENTS } from '../life-cycle.ts'
import type { PostgresTaken } from '../queue-store-types.ts'
import { type ClaimColumns, SETTLING, type Settling } from './acknowledge.ts'
import { READY } from './message-states.ts'
import { locked, unparkedIn } from './spans.ts'

export interface Fetch {
  readonly queue: number
  /** The spans that may have ready messages, as JSON text. */
  readonly spans: string
  readonly max: number
  /**
   * The consumer of each message, or null if subscribers of this node get them all. Except in a
   * fair queue, the last one also gets all further messages.
   */
  readonly consumers: readonly string[] | null
  /** Regular expressions, one of which the topic must match. Null means any topic. */
  readonly topics: readonly string[] | null
  readonly lifetimeSeconds: number | null
  readonly owner: string
  /** Identifies this fetch. It stays in the column `reporter` until the first progress report. */
  readonly token: string
  readonly perSecond: number | null
  readonly keyPerSecond: number | null | undefined
  readonly keyInFlight: number | null | undefined
}

/**
 * A fetched message. A rate-limited fetch that finds no message returns one row in which only
 * `wait` is set. If a fetch has given up before it found any, that row also has `hasKey`.
 */
export interface Fetched extends PostgresTaken {
  readonly place: number | null
  readonly hasKey: boolean | null
  /** The seconds until the rate allows another delivery. */
  readonly wait: number
}

const WANTED = isWanted('@topics::text[]', '@lifetimeSeconds::float8')

/**
 * Locks the next messages. Once it has parked enough blocked messages, each further one yields a
 * null id, so that the limit ends the search.
 */
export const lockNext = (limit: string): string => `
    SELECT locked.id
    FROM (
      SELECT CASE WHEN key IS NULL OR attempt > 0 THEN tid
        ELSE mpreg.head_of_key(@queue, key, id, is_wanted, @topics, @lifetimeSeconds) END AS tid
      FROM ${unparkedIn('@queue::integer', '@spans::jsonb', 'ctid AS tid, id, key, attempt, topic, sent')},
        LATERAL (SELECT ${WANTED} AS is_wanted) filter
      WHERE NOT (SELECT paused FROM mpreg.queue WHERE number = @queue)
        AND (is_wanted OR ${mayLeadKey('@lifetimeSeconds')})) c
    LEFT JOIN ${locked('c.tid', READY)} ON true
    WHERE locked.id IS NOT NULL OR c.tid = ${GIVE_UP}
    LIMIT ${limit}`

export const consumerAt = (place: string): string =>
  `ARRAY[(@consumers::text[])[least(${place}, cardinality(@consumers))]]`

/** Continues a statement whose table `next` has the ids of the locked messages. */
export const DELIVER = `
  placed AS (SELECT id, row_number() OVER () AS place FROM next WHERE id IS NOT NULL),
  delivery AS (
    SELECT id, place, @owner::text AS owner, @token::text AS token, @consumers::text[] IS NULL AS is_pushed,
      CASE WHEN @consumers::text[] IS NULL THEN '{}'::text[] ELSE ${consumerAt('place')} END AS consumers
    FROM placed),
  taken AS (${EVENTS.deliver('delivery')}
    RETURNING place, m.attempt, m.body, m.key IS NOT NULL AS "hasKey")`

const TAKEN_OR_GIVEN_UP = `
  SELECT place, attempt, body, "hasKey", 0::float8 AS wait
  FROM taken
  UNION ALL
  SELECT NULL, NULL, NULL, true, 0 FROM (SELECT FROM next LIMIT 1) given_up
  WHERE NOT EXISTS (SELECT FROM taken)`

export const fetchMessages = statement<Fetch, Fetched>(`
  WITH next AS (${lockNext('@max::bigint')}),
  ${DELIVER}
  ${TAKEN_OR_GIVEN_UP}
  ORDER BY place`)

/**
 * Locks the queue's row, so that nodes fetch one after another. Timers fire late, so the rate may
 * catch up by 20 ms.
 */
export const fetchAtRate = statement<Fetch, Fetched>(`
  WITH pace AS MATERIALIZED (
    SELECT start,
      CASE
        WHEN start > clock THEN 0
        ELSE floor(extract(epoch FROM clock - start) * @perSecond::float8)::bigint + 1
      END AS allowed
    FROM (
      SELECT greatest(paced, clock_timestamp() - interval '20 ms') AS start,
        clock_timestamp() AS clock
      FROM mpreg.queue
      WHERE number = @queue
      FOR NO KEY UPDATE) q),
  next AS (${lockNext('(SELECT least(@max::bigint, allowed) FROM pace)')}),
  ${DELIVER},
  moved AS (
    UPDATE mpreg.queue
    SET paced = pace.start + (SELECT count(*) FROM taken) * (interval '1 s' / @perSecond)
    FROM pace
    WHERE number = @queue AND EXISTS (SELECT FROM taken)
    RETURNING paced)
  SELECT place, attempt, body, coalesce("hasKey", EXISTS (SELECT FROM next)) AS "hasKey",
    greatest(0, extract(epoch FROM coalesce((SELECT paced FROM moved), start) - clock_timestamp()))
      ::float8 AS wait
  FROM pace
  LEFT JOIN taken ON true
  ORDER BY place`)

/** This row comes first. Its `body` is the value of the table `settled`. */
export const SETTLED_ROW = `
  SELECT -2 AS place, 0 AS attempt, body, false AS "hasKey", 0::float8 AS wait FROM settled`

const afterSettling = (settling: Settling): Statement<Fetch & ClaimColumns, Fetched> =>
  statement(`
  WITH ${SETTLING[settling]},
  next AS (${lockNext('@max::bigint')}),
  ${DELIVER}
  ${SETTLED_ROW}
  UNION ALL
  ${TAKEN_OR_GIVEN_UP}
  ORDER BY place`)

export const settleAndFetch = {
  acknowledge: afterSettling('acknowledge'),
  complete: afterSettling('complete'),
} as const

export const fetchCancelling = statement<Fetch, Fetched>(`
  WITH next AS (
    SELECT locked.id
    FROM (SELECT name FROM ${inSlotStages('@queue', "'cancelling'")} OFFSET 0) j,
    LATERAL (SELECT ctid AS tid FROM mpreg.message WHERE queue = @queue AND name = j.name LIMIT 1) c,
    ${locked('c.tid', `${READY} AND key IS NULL AND ${WANTED}`)}
    WHERE NOT (SELECT paused FROM mpreg.queue WHERE number = @queue)
    LIMIT @max::bigint),
  ${DELIVER}
  SELECT place, attempt, body, "hasKey", 0::float8 AS wait
  FROM taken
  ORDER BY place`)

/** The function serves the keys of a fair queue in turn. */
export const TAKE_IN_TURN = `mpreg.take_in_turn(
    @queue, @max, @consumers, @topics, @lifetimeSeconds, @owner::text || ' ' || @token::text,
    @perSecond, @keyPerSecond, @keyInFlight)`

export const fetchFairly = statement<Fetch, Fetched>(`
  SELECT * FROM ${TAKE_IN_TURN}
  ORDER BY place`)
