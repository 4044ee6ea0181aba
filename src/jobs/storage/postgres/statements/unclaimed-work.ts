import { statement } from '../../../../core/storage/postgres/statement.ts'
import { IN_FLIGHT } from './message-states.ts'
import { type Bounds, spansOf, TIMED, unparkedIn } from './spans.ts'

/** The queues of a worker, and what its last call has left. Times are Unix seconds. */
export interface LeftQueues {
  readonly queues: readonly string[]
  readonly leftAt: number
  /** When the work that it has left was due, or null if it has left none. */
  readonly leftDueAt: number | null
}

export interface UnclaimedWork {
  readonly queue: string
  /** The messages, sleeping runs and schedules that are due. Counting stops at about a thousand. */
  readonly count: number
  /** When the first of them became due, in Unix seconds. */
  readonly dueAt: number | null
  /** The start of the latest period of the statistics in which a consumer has taken a message. */
  readonly takenAt: number | null
  /** Whether a consumer has a message now. */
  readonly isHeld: boolean
}

const COUNTED_MAX = 1_000

/**
 * Finds the work that has become due since a worker's last call. A message that was ready even then
 * may have been held back by its key or a rate, so that call's own forecast counts for it.
 */
export const findUnclaimedWork = statement<
  Bounds & LeftQueues & { cluster: string },
  UnclaimedWork
>(`
  SELECT name AS queue, found.count, found."dueAt",
    (SELECT date_part('epoch', max(since)) FROM mpreg.served WHERE queue = q.number) AS "takenAt",
    EXISTS (
      SELECT FROM mpreg.message WHERE queue = q.number AND ${TIMED} AND ${IN_FLIGHT} AND due > now()
    ) AS "isHeld"
  FROM mpreg.queue q, LATERAL (
    SELECT count(*)::integer AS count, date_part('epoch', min(due)) AS "dueAt"
    FROM (
      SELECT CASE WHEN at > to_timestamp(@leftAt::float8) THEN at
        ELSE to_timestamp(@leftDueAt::float8) END AS due
      FROM (
        (SELECT ready.sent FROM ${unparkedIn('q.number', spansOf('q.number'), 'sent')}
          LIMIT ${COUNTED_MAX})
        UNION ALL
        (SELECT due FROM mpreg.message WHERE queue = q.number AND ${TIMED} AND due <= now()
          LIMIT ${COUNTED_MAX})
        UNION ALL
        (SELECT wake FROM mpreg.job
          WHERE state = 'suspended' AND wake <= now() AND queue - 0 = q.number
          LIMIT ${COUNTED_MAX})
        UNION ALL
        (SELECT to_timestamp(due / 1000.0) FROM mpreg.schedule
          WHERE queue = q.number AND NOT paused AND due <= 1000 * date_part('epoch', now())
          LIMIT ${COUNTED_MAX})) work (at)) dated
    WHERE due <= now()) found
  WHERE cluster = @cluster AND name = ANY (@queues::text[]) AND NOT paused`)
