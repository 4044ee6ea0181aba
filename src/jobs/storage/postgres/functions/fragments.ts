/** SQL that the functions and the statements of jobs share. */

/**
 * Whether the consumer of the message `m` still has time. `coalesce` keeps the planner from
 * searching by deadline.
 */
export const HAS_TIME =
  'coalesce(m.due > now() OR mpreg.is_leased(m.owner, m.consumers, m.due, m.pulled_for), false)'

/**
 * Whether the message `m` is in flight for the claim in these expressions. A worker of an earlier
 * release sends no token.
 */
export function isClaimed(consumer: string, attempt: string, token: string): string {
  return `${HAS_TIME} AND ${consumer} = ANY (m.consumers) AND m.attempt = ${attempt}
    AND (${token} IS NULL OR m.token = ${token}) AND m.deliveries_max > 0`
}

/**
 * When the message `m`, which is in flight, was delivered. Its first deadline reveals that, and an
 * extension records it. The record counts only while it ends at the deadline, so no fetch has to
 * clear it.
 */
export const DELIVERED_AT = `CASE WHEN upper(m.extended) = m.due THEN lower(m.extended)
      ELSE mpreg.delivered_at(m.due, m.consumers, m.pulled_for, m.pushed_for) END`

/** The deliveries that the message `m` may have under these options of its queue. */
export function deliveriesMax(config: string, firstConfig: string): string {
  return `coalesce(
          (${config}::json->>'dead_letter_max_receives')::integer,
          m.max_retries + 1,
          (${firstConfig}::json->>'max_retries')::integer + 1)`
}

/** The deliveries that the message `m` may have, without those that it has got by waiting. */
export const OWN_DELIVERIES_MAX = `(
        SELECT ${deliveriesMax('config', 'coalesce(first_config, config)')}
        FROM mpreg.queue WHERE number = m.queue)`

/** The members of a suspended job's `envelope`, which are the columns of its message `m`. */
export const ENVELOPE = `'topic', m.topic, 'rank', m.rank, 'key', m.key, 'fair_key', m.fair_key,
        'job_facts', m.job_facts, 'deliveries_max', m.deliveries_max, 'pulled_for', m.pulled_for,
        'pushed_for', m.pushed_for, 'priority', m.priority, 'max_retries', m.max_retries`

/**
 * The condition of the indexes of slots. The columns of a slot count only while its job is open.
 */
export const HAS_TICKET =
  "CASE WHEN slot_stage IS NOT NULL THEN state IN ('queued', 'suspended') END"

/** These settings of a function keep a plan that was made for an empty table from scanning it. */
export const BY_LOOKUP =
  'SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off SET jit = off'

/** The deadline of the run of the message `m`. It is null for a run that is cleaning up. */
export const DEADLINE = `CASE WHEN m.job_facts ? 'timeoutMs' THEN (
        SELECT run.deadline FROM mpreg.job run WHERE run.queue = m.queue AND run.name = m.name
          AND run.slot_stage IS DISTINCT FROM 'cancelling') END`

/** Whether a row of `mpreg.pending_signal` comes from `startOrSignal`. */
export const IS_START = "prepared->'run' IS NOT NULL"

/** The id with which a JSON text begins. An id has only visible ASCII characters. */
export const leadingId = (text: string): string =>
  String.raw`substring(${text} FROM $re$^"(?:[^"\\]|\\["\\])*"$re$)::json #>> '{}'`
