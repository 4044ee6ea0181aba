/** Reads what the unfinished messages and jobs of queues wait for, and picks the node that asks. */

import { gathered } from '../../../core/storage/postgres/gather.ts'
import { IntervalClaims } from '../../../core/storage/postgres/interval-claims.ts'
import type { Query } from '../../../core/storage/postgres/query.ts'
import { statement } from '../../../core/storage/postgres/statement.ts'
import { JOB_RELAY_PREFIX } from '../../wire/index.ts'
import type { WaitColumns } from '../job-table.ts'
import type { Cursors } from './cursors.ts'
import { DELIVERED_AT } from './functions/fragments.ts'
import { type Bounds, readyIn, spansOf, TIMED } from './statements/spans.ts'

/** The rows of one queue that wait for the same thing. */
export interface OpenRows extends WaitColumns {
  readonly queue: number
  /** Which part of the queue the rows were read from. Each part is read only up to a limit. */
  readonly source: 'ready' | 'timed' | 'blocked' | 'suspended'
  /** Whether that limit was reached. */
  readonly isCut: boolean
  readonly state:
    | 'ready'
    | 'rate_limited'
    | 'behind_key'
    | 'in_flight'
    | 'retrying'
    | 'delayed'
    | 'blocked'
    | 'suspended'
  /** The order key that holds back most of the rows. */
  readonly key: string | null
  readonly count: number
  /** The message or job that has waited longest. */
  readonly id: string
  readonly oldestMs: number
  /** Identifies the delivery of the message that was stored first. */
  readonly firstDelivery: string | null
}

const MESSAGES_MAX = 2_000
/** This many of the oldest suspended jobs are read, and as many of the newest. */
const JOBS_MAX = 2_500
const QUEUES_AT_ONCE = 50

const DUE_SINCE = "sent + interval '1 s' * coalesce(delay_seconds, 0)"

/** BETWEEN keeps the key in the sort order, which only the intended index provides. */
const IS_BEHIND_KEY = `ready.key IS NOT NULL AND (
          SELECT id FROM mpreg.message
          WHERE queue = q.number AND key BETWEEN ready.key AND ready.key
            AND attempt > 0 AND died IS NULL
          ORDER BY key LIMIT 1) IS NOT NULL`

const someSuspended = (order: string) => `(
        SELECT name, envelope -> 'wait' AS wait, submitted FROM mpreg.job
        WHERE queue + 0 = q.number AND state = 'suspended'
        ORDER BY submitted ${order}, name ${order} LIMIT ${JOBS_MAX})`

const groupOpenRows = statement<Bounds & { queues: readonly number[] }, OpenRows>(`
  SELECT number AS queue, groups.* FROM mpreg.queue q, LATERAL (
    SELECT source, state, wait ->> 'reason' AS reason, count(*) AS count,
      min(wait ->> 'kind') AS "waitKind", min(wait ->> 'names') AS "waitNames",
      sum(count(*)) OVER (PARTITION BY source) >= min(bound) AS "isCut",
      mode() WITHIN GROUP (ORDER BY key) FILTER (WHERE state = 'behind_key') AS key,
      (array_agg(name ORDER BY since))[1] AS id,
      1000 * date_part('epoch', now() - min(since)) AS "oldestMs",
      (array_agg(id || ' ' || attempt ORDER BY id))[1] AS "firstDelivery"
    FROM (
      (SELECT 'ready' AS source, ${MESSAGES_MAX} AS bound, id, attempt, name, key,
        NULL::jsonb AS wait, ${DUE_SINCE} AS since, CASE
          WHEN attempt > 0 THEN 'retrying'
          WHEN ${IS_BEHIND_KEY} THEN 'behind_key'
          WHEN q.paced > now() - interval '50 ms' THEN 'rate_limited'
          ELSE 'ready' END AS state
      FROM ${readyIn('q.number', spansOf('q.number'), 'id, attempt, name, key, sent, delay_seconds, body')}
      LIMIT ${MESSAGES_MAX})
      UNION ALL
      (SELECT 'timed', ${MESSAGES_MAX}, id, attempt, name, NULL, NULL,
        CASE
          WHEN consumers IS NOT NULL THEN coalesce(
            (SELECT started FROM mpreg.job WHERE queue = m.queue AND name = m.name),
            ${DELIVERED_AT})
          WHEN attempt > 0 THEN ${DUE_SINCE}
          ELSE sent END,
        CASE
          WHEN consumers IS NOT NULL THEN 'in_flight'
          WHEN attempt > 0 THEN 'retrying'
          ELSE 'delayed' END
      FROM mpreg.message m
      WHERE queue = q.number AND ${TIMED}
      ORDER BY due LIMIT ${MESSAGES_MAX})
      UNION ALL
      SELECT 'blocked', ${2 * JOBS_MAX}, NULL, NULL, name, NULL, NULL, submitted, 'blocked'
      FROM (
        SELECT name, submitted FROM mpreg.job WHERE queue = q.number AND state = 'blocked'
        ORDER BY submitted LIMIT ${2 * JOBS_MAX}) blocked
      WHERE NOT starts_with(name, '${JOB_RELAY_PREFIX}')
      UNION ALL
      SELECT 'suspended', ${2 * JOBS_MAX}, NULL, NULL, name, NULL, wait,
        coalesce(to_timestamp((wait -> 'sinceMs')::float8 / 1000), submitted), 'suspended'
      FROM (${someSuspended('ASC')} UNION ${someSuspended('DESC')}) suspended
    ) each_row
    GROUP BY source, state, wait ->> 'reason') groups
  WHERE number = ANY (@queues::integer[])`)

export class PostgresOpenWork {
  readonly #query: Query
  readonly #cursors: Cursors
  readonly claims: IntervalClaims

  /**
   * Groups the unfinished rows of a queue. Callers that ask together share one statement, which
   * takes any number of queues that were empty when they were last counted.
   */
  readonly groups = gathered<{ readonly queue: number; readonly wasEmpty: boolean }, OpenRows[]>({
    weightMax: QUEUES_AT_ONCE,
    weightOf: ({ wasEmpty }) => (wasEmpty ? 0 : 1),
    run: async (asked) => {
      const queues = asked.map(({ queue }) => queue)
      const found = await groupOpenRows(this.#query, { ...this.#cursors.bounds, queues })
      return queues.map((number) => found.filter(({ queue }) => queue === number))
    },
  })

  constructor(query: Query, cluster: string, cursors: Cursors) {
    this.#query = query
    this.#cursors = cursors
    this.claims = new IntervalClaims(query, 'open work', cluster)
  }
}
