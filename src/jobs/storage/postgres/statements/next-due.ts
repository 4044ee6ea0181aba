import { statement } from '../../../../core/storage/postgres/statement.ts'
import { HAS_TICKET } from '../functions/fragments.ts'
import { type Bounds, spansOf, TIMED, unparkedIn } from './spans.ts'

export interface ServedQueueNames {
  readonly consumed: readonly string[]
  /** The queues whose failed jobs get a handler. */
  readonly withFailureHandler: readonly string[]
}

const EXAMINED_MAX = 1_000

/**
 * When the first ready message of the queue `q` may be delivered. Rates hold it back, and so does
 * an earlier message of its order key that waits for a retry.
 */
const NEXT_READY = `
        SELECT greatest(q.paced, CASE WHEN count(*) = ${EXAMINED_MAX} THEN now() ELSE min(greatest(now(),
          (SELECT paced FROM mpreg.key_pace WHERE queue = q.number AND key = r.fair_key),
          (SELECT CASE WHEN consumers IS NULL THEN due END FROM mpreg.message
            WHERE queue = q.number AND key = r.key AND attempt > 0 AND died IS NULL))) END)
        FROM (
          SELECT ready.* FROM ${unparkedIn('q.number', spansOf('q.number'), 'id, key, fair_key')}
          LIMIT ${EXAMINED_MAX}) r
        HAVING count(*) > 0`

/**
 * Finds the time until a worker next has something to do in its queues, which is negative if that
 * is overdue. A message that another worker has is due when its visibility timeout ends.
 */
export const NEXT_DUE = `
  WITH served AS MATERIALIZED (
    SELECT number, name, paced FROM mpreg.queue
    WHERE cluster = @cluster AND name = ANY (@consumed::text[]) AND NOT paused),
  times (due) AS (
    SELECT least(
      (${NEXT_READY}),
      (SELECT now() FROM mpreg.pending_signal WHERE queue = q.number LIMIT 1),
      (SELECT now() FROM mpreg.key_change WHERE queue = q.number LIMIT 1),
      (SELECT now() FROM mpreg.slot_change WHERE queue = q.number LIMIT 1),
      (SELECT min(due) FROM mpreg.message WHERE queue = q.number AND ${TIMED}),
      (SELECT min(slot_due) FROM mpreg.job WHERE queue * 1 = q.number AND ${HAS_TICKET}),
      (SELECT to_timestamp(min(due) / 1000.0) FROM mpreg.schedule WHERE queue = q.number AND NOT paused),
      (SELECT min(failure_due) FROM mpreg.job
        WHERE queue + 0 = q.number AND q.name = ANY (@withFailureHandler::text[])))
    FROM served q
    UNION ALL
    SELECT min(wake) FROM mpreg.job
    WHERE state = 'suspended' AND queue - 0 = ANY (ARRAY(SELECT number FROM served))
    UNION ALL
    SELECT min(deadline) FROM mpreg.job
    WHERE ended IS NULL AND state <> 'blocked' AND queue - 0 = ANY (ARRAY(SELECT number FROM served)))
  SELECT 1000 * (date_part('epoch', min(due)) - date_part('epoch', now())) AS "inMs"
  FROM times
  WHERE isfinite(due)`

export const findNextDue = statement<
  Bounds & ServedQueueNames & { cluster: string },
  { inMs: number | null }
>(NEXT_DUE)

/**
 * Finds the time since the last heartbeat of a node that may belong to this cluster. Only replicas
 * register their cluster. Other nodes differ from workers in that their name is a URL.
 */
export const findLastNode = statement<{ cluster: string }, { agoMs: number | null }>(`
  SELECT 1000 * date_part('epoch', now() - max(o.seen)) AS "agoMs"
  FROM mpreg.owner o
  LEFT JOIN mpreg.replica r ON r.owner = o.id
  WHERE coalesce(r.cluster = @cluster, o.node LIKE '%://%')`)
