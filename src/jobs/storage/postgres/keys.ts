/**
 * Statements about the `replace_key` and `fair_key` of messages, besides adding and taking them.
 */

import type { Query } from '../../../core/storage/postgres/query.ts'
import { statement } from '../../../core/storage/postgres/statement.ts'
import { IN_LANE, REPLACED_GRACE, TAKEN_FROM_LANE } from './key-schema.ts'
import { EVENT_COLUMNS, EVENTS, jobsIn } from './life-cycle.ts'
import type { PostgresHeldKey, PostgresKeyLimits, PostgresReplaced } from './queue-store-types.ts'

const AT_ONCE = 1_000

/** Selects the messages that have a successor, or had one while they were in flight. */
const supersededAmong = (messages: string): string => `
  SELECT id FROM (
    SELECT m.id, m.is_replaced, m.due, m.consumers, row_number() OVER (
      PARTITION BY m.queue + 0, m.replace_key ORDER BY coalesce(m.first_id, m.id) DESC) AS place
    FROM ${messages}) versions
  WHERE (place > 1 OR is_replaced)`

/**
 * Deletes the selected messages. One that is in flight is marked, and deleted after its attempt.
 */
const superseding = (ids: string): string => `
  WITH old AS MATERIALIZED (
    SELECT id, consumers IS NOT NULL AND died IS NULL AS is_in_flight FROM mpreg.message
    WHERE id = ANY (ARRAY(${ids})) FOR UPDATE SKIP LOCKED),
  marked AS (
    UPDATE mpreg.message SET is_replaced = true
    WHERE id = ANY (ARRAY(SELECT id FROM old WHERE is_in_flight)) AND NOT is_replaced),
  deleted AS (
    DELETE FROM mpreg.message m
    WHERE id = ANY (ARRAY(SELECT id FROM old WHERE NOT is_in_flight))
    RETURNING ${EVENT_COLUMNS}, died),
  removed AS (${EVENTS.remove(jobsIn('deleted', 'died IS NULL'))})
  SELECT queue, name AS id, died IS NOT NULL AS "wasDead" FROM deleted`

/** Skips the marked messages that a consumer still has, or that another node is about to delete. */
const removableAmong = (messages: string): string => `
    ${supersededAmong(messages)}
      AND (
        is_replaced AND due > now() AND (consumers IS NOT NULL OR due <= now() + ${REPLACED_GRACE})
      ) IS NOT TRUE`

const WITH_KEYS = 'mpreg.message m WHERE m.replace_key IS NOT NULL'

/** Whether {@link removeSuperseded} may find anything. It reads a limited number of messages. */
export const MAY_HAVE_SUPERSEDED = `(
      EXISTS (SELECT FROM ${WITH_KEYS} OFFSET ${AT_ONCE})
      OR EXISTS (${removableAmong(`(SELECT id, queue, replace_key, first_id, is_replaced, due, consumers FROM ${WITH_KEYS} LIMIT ${AT_ONCE}) m`)}))`

const supersedeAll = statement<object, PostgresReplaced>(
  superseding(`${removableAmong(WITH_KEYS)}
    LIMIT ${AT_ONCE}`),
)

const supersedeKeys = statement<
  { queues: readonly number[]; keys: readonly string[] },
  PostgresReplaced
>(
  superseding(
    supersededAmong(`
      (SELECT DISTINCT * FROM unnest(@queues::integer[], @keys::text[])) AS k (queue, key),
      LATERAL (
        SELECT * FROM mpreg.message
        WHERE queue + 0 = k.queue AND replace_key = k.key
        OFFSET 0) m`),
  ),
)

/**
 * Removes messages that a newer message with the same replace key supersedes. Concurrent senders of
 * one key do not see each other's message, so each calls this after its commit, and the later one
 * finds both.
 * @param sent The keys to check. If omitted, all keys are checked, which covers senders that
 *   stopped before this call and messages sent in application transactions.
 */
export function removeSuperseded(
  query: Query,
  sent?: { readonly queues: readonly number[]; readonly keys: readonly string[] },
): Promise<readonly PostgresReplaced[]> {
  return sent === undefined ? supersedeAll(query, {}) : supersedeKeys(query, sent)
}

const countByKey = statement<
  { queue: number; keys: readonly string[]; max: number },
  { key: string; count: number }
>(`
  SELECT k.key, (
    SELECT count(*)
    FROM (
      SELECT FROM mpreg.message
      WHERE queue + 0 = @queue AND fair_key = k.key AND ${IN_LANE}
      UNION ALL
      SELECT FROM mpreg.message
      WHERE queue + 0 = @queue AND fair_key = k.key AND due IS NOT NULL AND consumers IS NULL
      LIMIT @max) waiting
  ) AS count
  FROM unnest(@keys::text[]) AS k (key)`)

/** Counts the waiting messages of each key, delayed ones included. It stops counting at `max`. */
export async function waitingByKey(
  query: Query,
  queue: number,
  keys: readonly string[],
  max: number,
): Promise<ReadonlyMap<string, number>> {
  const rows = await countByKey(query, { queue, keys, max })
  return new Map(rows.map(({ count, key }) => [key, count]))
}

const assignEmptyKey = statement<{ queue: number }>(`
  UPDATE mpreg.message SET fair_key = ''
  WHERE id = ANY (ARRAY(
    SELECT id FROM mpreg.message
    WHERE queue = @queue AND due IS NULL AND died IS NULL AND fair_key IS NULL
    LIMIT ${AT_ONCE}
    FOR UPDATE SKIP LOCKED))`)

/** Gives a fair key to the messages of a sender that did not know yet that the queue is fair. */
export async function adoptKeyless(query: Query, queue: number): Promise<void> {
  await assignEmptyKey(query, { queue })
}

const listHeldKeys = statement<
  { queue: number; inFlight: number | null; max: number },
  PostgresHeldKey
>(`
  SELECT key, messages, "isInFlight", sum(messages) OVER ()::bigint AS total
  FROM (
      SELECT key, bool_or(is_in_flight) AS "isInFlight"
      FROM (
        SELECT fair_key AS key, true AS is_in_flight FROM mpreg.message
        WHERE queue + 0 = @queue AND ${TAKEN_FROM_LANE}
        GROUP BY fair_key
        HAVING count(*) >= @inFlight::integer
        UNION ALL
        SELECT key, false FROM mpreg.key_pace
        WHERE queue + 0 = @queue AND paced > now()) limited
      GROUP BY key) held,
    LATERAL (
      SELECT count(*) AS messages FROM mpreg.message
      WHERE queue + 0 = @queue AND fair_key = held.key AND ${IN_LANE}) counted
  WHERE messages > 0
  ORDER BY messages DESC, key
  LIMIT @max`)

/** Returns the keys that have the most messages held back by a limit. */
export function heldKeys(
  query: Query,
  queue: number,
  { inFlight }: PostgresKeyLimits,
  max: number,
): Promise<readonly PostgresHeldKey[]> {
  return listHeldKeys(query, { queue, inFlight, max })
}
