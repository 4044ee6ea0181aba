/** Statements that list, remove and move the messages that wait for their delivery. */

import { lookedUp } from '../../../../core/storage/postgres/looked-up.ts'
import { statement } from '../../../../core/storage/postgres/statement.ts'
import { PARKING_LOCK } from '../key-schema.ts'
import { EVENT_COLUMNS, EVENTS, jobsIn } from '../life-cycle.ts'
import type { PostgresChoice, PostgresWaiting } from '../queue-store-types.ts'
import { HAS_KNOWN_OPTIONS, type KnownOptions } from './known-options.ts'
import { DELAYED, READY } from './message-states.ts'
import { type Bounds, locked, readyIn, spansOf, TIMED } from './spans.ts'

const EXPIRED_AT_ONCE = 1_000
export const PURGED_AT_ONCE = 10_000

/** A move reserves a message by acting as its consumer, under the name `mover`. */
interface Move {
  readonly queue: number
  readonly mover: string
}
export interface MovedIds extends Move {
  readonly ids: readonly string[]
}

/** Deletes messages, and ends their jobs with the event. It defines the table `deleted`. */
const deleting = (event: 'expire' | 'remove', condition: string): string => `
  WITH deleted AS (
    DELETE FROM mpreg.message m
    WHERE ${condition}
    RETURNING id, ${EVENT_COLUMNS}${event === 'expire' ? ', body' : ''}),
  ended AS (${EVENTS[event](jobsIn('deleted'))})`

const EXPIRED = "sent <= now() - @lifetimeSeconds::float8 * interval '1 s'"

const EXPIRED_IDS = `
    SELECT locked.id
    FROM (
        SELECT tid FROM ${readyIn('@queue::integer', spansOf('@queue::integer'), 'ctid AS tid, sent')}
        WHERE ${EXPIRED}
        UNION ALL
        SELECT ctid FROM mpreg.message
        WHERE queue = @queue AND ${TIMED} AND consumers IS NULL AND ${EXPIRED}) old,
      ${locked('old.tid', 'consumers IS NULL AND died IS NULL')}
    LIMIT ${EXPIRED_AT_ONCE}`

export const expireMessages = statement<
  Bounds & KnownOptions & { queue: number; lifetimeSeconds: number }
>(`
  ${deleting('expire', `${HAS_KNOWN_OPTIONS} AND id = ANY (ARRAY(${EXPIRED_IDS}))`)}
  SELECT id FROM deleted`)

export const peekMessages = statement<Bounds & { queue: number; max: number }, PostgresWaiting>(`
  SELECT body, attempt AS attempts, extract(epoch FROM due)::float8 AS "readyAt"
  FROM (
    (SELECT ready.*
      FROM ${readyIn('@queue::integer', spansOf('@queue::integer'), 'id, rank, due, attempt, body')}
      LIMIT @max)
    UNION ALL
    (SELECT id, 0, due, attempt, body FROM mpreg.message
      WHERE queue = @queue AND ${TIMED} AND consumers IS NULL
      ORDER BY due, id
      LIMIT @max)
  ) waiting
  ORDER BY due NULLS FIRST, rank DESC, id
  LIMIT @max`)

/** A statement that skips locked rows must not miss those that are only locked for parking. */
const STOPS_PARKING = `(SELECT pg_advisory_xact_lock(${PARKING_LOCK}, @queue::integer)) IS NOT NULL`

const purgedIds = (state: string): string => `
    SELECT id FROM mpreg.message
    WHERE queue = @queue AND ${state} AND ${STOPS_PARKING}
      AND (@sentUntil::float8 IS NULL OR sent <= to_timestamp(@sentUntil))
    LIMIT ${PURGED_AT_ONCE}
    FOR UPDATE SKIP LOCKED`

const purge = (state: string) =>
  statement<{ queue: number; sentUntil: number | undefined }, { count: number }>(`
    ${deleting('remove', `id = ANY (ARRAY(${purgedIds(state)}))`)}
    SELECT count(*) AS count FROM deleted`)
export const purgeReady = purge(READY)
export const purgeDelayed = purge(DELAYED)

export const deleteWaiting = statement<{ queue: number; ids: readonly string[] }>(`
  ${deleting('remove', 'queue = @queue AND name = ANY (@ids::text[]) AND died IS NULL AND consumers IS NULL')}
  SELECT id FROM deleted`)

export const reserveMessages = statement<
  Move & PostgresChoice & { max: number; seconds: number },
  { body: string }
>(`
  WITH chosen AS (
    SELECT id FROM mpreg.message
    WHERE queue = @queue AND ${READY} AND ${STOPS_PARKING}
      AND sent <= to_timestamp(@sentUntil::float8)
      AND (@ids::text[] IS NULL OR name = ANY (@ids))
      AND right(name, length(@idEnd::text)) = @idEnd
    ORDER BY rank DESC, id
    LIMIT @max
    FOR UPDATE SKIP LOCKED),
  reserved AS (
    UPDATE mpreg.message m
    SET consumers = ARRAY[@mover::text], due = now() + @seconds::float8 * interval '1 s'
    FROM chosen c
    WHERE ${lookedUp('m.id', 'c.id')}
    RETURNING m.id, m.rank, m.body)
  SELECT body FROM reserved
  ORDER BY rank DESC, id`)

export const renewReservation = statement<Move & { seconds: number }, { body: string }>(`
  WITH reserved AS (
    UPDATE mpreg.message
    SET due = now() + @seconds::float8 * interval '1 s'
    WHERE queue = @queue AND due IS NOT NULL AND died IS NULL AND consumers = ARRAY[@mover::text]
    RETURNING id, rank, body)
  SELECT body FROM reserved
  ORDER BY rank DESC, id`)

const RESERVED = `queue = @queue AND name = ANY (@ids::text[])
    AND died IS NULL AND consumers = ARRAY[@mover::text]`

export const deleteReserved = statement<MovedIds>(`
  ${deleting('remove', RESERVED)}
  SELECT id FROM deleted`)

export const releaseReserved = statement<MovedIds>(`
  UPDATE mpreg.message SET consumers = NULL, due = NULL
  WHERE ${RESERVED}`)
