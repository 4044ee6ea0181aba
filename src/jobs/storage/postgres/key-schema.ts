/**
 * The conditions of the partial indexes for fair keys and replace keys. A statement uses such an
 * index by repeating its condition and by comparing `queue + 0`. Migration 4 explains why.
 */

/** Messages of a fair queue that are ready. */
export const IN_LANE = 'fair_key IS NOT NULL AND coalesce(due, died) IS NULL'
export const TAKEN_FROM_LANE = 'fair_key IS NOT NULL AND consumers IS NOT NULL AND died IS NULL'
export const UNDELIVERED = 'attempt = 0 AND consumers IS NULL AND died IS NULL'
export const REPLACEABLE = `replace_key IS NOT NULL AND ${UNDELIVERED}`

/**
 * For this time, polls leave a replaced message to the node that has ended its delivery. That node
 * has then counted the replacement when it answers the consumer.
 */
export const REPLACED_GRACE = "interval '2 s'"
