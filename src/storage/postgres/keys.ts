/** Statements about the `replace_key` and `fair_key` of messages, besides adding and taking them. */
import type { Query } from './query.ts'
import type { SharedHeldKey, SharedKeyLimits, SharedReplaced } from './shared-queue-store.ts'

const AT_ONCE = 1_000

/** Messages that wait for their first delivery: those of the index `message_replaceable`. */
const replaceable = (m: string): string =>
  `${m}.replace_key IS NOT NULL AND ${m}.attempt = 0 AND ${m}.consumers IS NULL AND ${m}.died IS NULL`

/**
 * Removes replaceable messages. It waits for no lock, so the open transaction of a program delays no node: a message that is locked is being delivered, or
 * being replaced by another sender.
 * @param from has `mpreg.message m`
 */
export const replacing = (
  from: string,
  which: string,
  end = 'RETURNING queue, name AS id',
): string => `
  DELETE FROM mpreg.message WHERE id IN (
    SELECT m.id FROM ${from} WHERE ${replaceable('m')} AND ${which} LIMIT ${AT_ONCE} FOR UPDATE OF m SKIP LOCKED)
  ${end}`

const HAS_NEWER = `EXISTS (SELECT FROM mpreg.message n WHERE ${replaceable('n')} AND n.queue = m.queue AND n.replace_key = m.replace_key AND n.id > m.id)`

/**
 * Senders of one key that run at the same time do not see each other's message. Each calls this after its commit, and the later one finds both.
 * @param sent undefined: all keys, for senders that ended in between, and for transactions of programs
 */
export function removeSuperseded(
  query: Query,
  sent?: { readonly queues: readonly number[]; readonly keys: readonly string[] },
): Promise<readonly SharedReplaced[]> {
  if (sent === undefined) return query<SharedReplaced>(replacing('mpreg.message m', HAS_NEWER))
  const from = `(SELECT DISTINCT * FROM unnest($1::integer[], $2::text[])) AS s (queue, key)
    JOIN mpreg.message m ON m.queue = s.queue AND m.replace_key = s.key`
  return query<SharedReplaced>(replacing(from, HAS_NEWER), [sent.queues, sent.keys])
}

/** Gives the messages of a fair queue a lane that nodes of older releases have added without one. */
export async function adoptKeyless(query: Query, queue: number): Promise<void> {
  const sql = `UPDATE mpreg.message SET fair_key = '' WHERE id IN (SELECT id FROM mpreg.message
    WHERE queue = $1 AND due IS NULL AND died IS NULL AND fair_key IS NULL LIMIT ${AT_ONCE} FOR UPDATE SKIP LOCKED)`
  await query(sql, [queue])
}

/** The keys of which a limit holds the most messages. */
export function heldKeys(
  query: Query,
  queue: number,
  { inFlight }: SharedKeyLimits,
  max: number,
): Promise<readonly SharedHeldKey[]> {
  return query<SharedHeldKey>(
    `SELECT key, messages, "isInFlight", sum(messages) OVER ()::bigint AS total FROM (
       SELECT key, bool_or(is_in_flight) AS "isInFlight" FROM (
         SELECT fair_key AS key, true AS is_in_flight FROM mpreg.message
           WHERE queue = $1 AND fair_key IS NOT NULL AND consumers IS NOT NULL AND died IS NULL GROUP BY fair_key HAVING count(*) >= $2::integer
         UNION ALL SELECT key, false FROM mpreg.key_pace WHERE queue = $1 AND paced > now()) limited GROUP BY key) held,
       LATERAL (SELECT count(*) AS messages FROM (SELECT FROM mpreg.message WHERE queue = $1 AND fair_key = held.key AND due IS NULL AND died IS NULL
         ORDER BY -rank, id) lane) counted
     WHERE messages > 0 ORDER BY messages DESC, key LIMIT $3`,
    [queue, inFlight, max],
  )
}
