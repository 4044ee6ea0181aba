/**
 * The statement of each poll returns the state of the queues, and which upkeep is due. Each flag
 * guards a statement that would otherwise run at every poll. It must be true whenever that
 * statement would find something, and it may be true more often.
 */
import { statement } from '../../../../core/storage/postgres/statement.ts'
import { DUE_SOON_MS } from '../../job-table.ts'
import { MAY_HAVE_SUPERSEDED } from '../keys.ts'
import type { PostgresQueueState } from '../queue-store-types.ts'
import { STATES } from './queues.ts'
import { type Bounds, TIMED, WAKE_FLOOR } from './spans.ts'

/** A process sets a timer for the runs that wake this soon. */
const SOON = `now() + interval '${DUE_SOON_MS} ms'`

/** The planner could turn `EXISTS` into one scan for all queues, which would read dead rows. */
export const hasRow = (rows: string): string => `(SELECT true FROM ${rows} LIMIT 1) IS NOT NULL`

const isOverdue = (condition: string): string =>
  hasRow(`mpreg.message WHERE queue = number AND ${TIMED} AND due <= now() AND ${condition}`)

export const pollQueues = statement<Bounds & { cluster: string }, PostgresQueueState>(`
  SELECT *,
    ${isOverdue('consumers IS NOT NULL')} AS "hasTimeouts",
    EXISTS (SELECT FROM mpreg.key_change) OR ${isOverdue('consumers IS NULL')} AS "hasPromotions",
    ${MAY_HAVE_SUPERSEDED} AS "hasSuperseded",
    EXISTS (SELECT FROM mpreg.pending_signal)
      OR EXISTS (
        SELECT FROM mpreg.job WHERE state = 'suspended' AND wake BETWEEN ${WAKE_FLOOR} AND ${SOON})
      OR EXISTS (SELECT FROM mpreg.job WHERE deadline <= ${SOON} AND ended IS NULL) AS "hasWakes",
    ${hasRow(`mpreg.job WHERE queue + 0 = number AND failure_due <= ${SOON}`)} AS "hasFailures"
  FROM (${STATES}
    WHERE cluster = @cluster) states
  ORDER BY number`)

export const findQueuesWithBlocked = statement<{ queues: readonly number[] }, { number: number }>(`
  SELECT number FROM unnest(@queues::integer[]) AS given (number)
  WHERE ${hasRow("mpreg.job WHERE queue = number AND state = 'blocked'")}`)
