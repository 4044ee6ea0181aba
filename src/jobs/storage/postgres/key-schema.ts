/**
 * The conditions of the partial indexes for the keys of messages. A statement uses such an index by
 * repeating its condition and by comparing `queue + 0`, or the expression that the comment names.
 * Migration 4 explains why.
 */

/** Messages of a fair queue that are ready. */
export const IN_LANE = 'fair_key IS NOT NULL AND coalesce(due, died) IS NULL'
export const TAKEN_FROM_LANE = 'fair_key IS NOT NULL AND consumers IS NOT NULL AND died IS NULL'
export const UNDELIVERED = 'attempt = 0 AND consumers IS NULL AND died IS NULL'
export const REPLACEABLE = `replace_key IS NOT NULL AND ${UNDELIVERED}`

/** Ready messages that are not parked, by `queue * 1`. See functions/order-keys.ts. */
export const UNPARKED = 'coalesce(due, died) IS NULL AND (is_parked AND attempt = 0) IS NOT TRUE'
/** The same in a fair queue, by `queue - 0`. The operands are swapped, so no other index fits. */
export const UNPARKED_IN_LANE =
  'fair_key IS NOT NULL AND coalesce(died, due) IS NULL AND (attempt = 0 AND is_parked) IS NOT TRUE'

/** With this address, which no row has, `mpreg.head_of_key` leaves the rest to the next fetch. */
export const GIVE_UP = "'(0,0)'::tid"
/** Transactions that park or unpark messages share this lock. Its second key is the queue. */
export const PARKING_LOCK = "hashtext('mpreg parking')"

/** Whether a fetch with these two parameters, each of which may be null, wants a message. */
export const isWanted = (topics: string, lifetimeSeconds: string): string =>
  `(${topics} IS NULL OR topic || '.' ~ ANY (${topics}))
      AND (${lifetimeSeconds} IS NULL OR sent > now() - ${lifetimeSeconds} * interval '1 s')`

/**
 * Whether a message that a fetch does not want may have a wanted one parked behind it. Those that
 * expired a while ago are left to the poll that deletes them, because there can be very many.
 */
export const mayLeadKey = (lifetimeSeconds: string): string => `key IS NOT NULL AND attempt = 0
      AND (${lifetimeSeconds} IS NULL OR sent > now() - (${lifetimeSeconds} + 5) * interval '1 s')`

/**
 * For this time, polls leave a replaced message to the node that has ended its delivery. That node
 * has then counted the replacement when it answers the consumer.
 */
export const REPLACED_GRACE = "interval '2 s'"
