/**
 * The question that a call of `work` asks before it starts any background work. Together with the
 * flags of the poll, it covers all that this work would do. Each condition must be true whenever
 * its upkeep would find something, and it may be true more often.
 */
import { ENTERED_EPOCH } from '../../../core/storage/postgres/epochs.ts'
import type { Query } from '../../../core/storage/postgres/query.ts'
import { clusterHome } from '../../../core/storage/postgres/replicas.ts'
import { statement } from '../../../core/storage/postgres/statement.ts'
import type { FailureLimits } from '../job-table.ts'
import type { Cursors } from './cursors.ts'
import { HAS_TICKET } from './functions/fragments.ts'
import { inSlotStages } from './job-slots.ts'
import { MAY_PRUNE_JOBS, RETENTION } from './job-statements.ts'
import { limitsNamespace } from './limits.ts'
import { NEXT_DUE, type ServedQueueNames } from './statements/next-due.ts'
import { hasRow } from './statements/poll.ts'
import { MAY_PRUNE } from './statements/queues.ts'
import type { Bounds } from './statements/spans.ts'

interface IdleQuestion extends ServedQueueNames {
  /** It has an entry for each queue of the cluster. */
  readonly retention: readonly Retention[]
  /** The namespace of the unfinished erasures among the cluster's keys. */
  readonly erasures: string
  /** Whether the queue of the limits exists. Without it, no process serves them. */
  readonly keepsLimits: boolean
  /** The worker has to store its own time unless the stored one of the workers is in this range. */
  readonly acceptedSeconds: { readonly min: number; readonly max: number | null } | null
}

/** The limits on the ended jobs of one queue. */
interface Retention {
  readonly queue: number
  readonly seconds: number
  readonly countMax: number
  readonly ofFailures: FailureLimits | undefined
}

interface Parameters extends Bounds, Omit<IdleQuestion, 'acceptedSeconds' | 'retention'> {
  readonly secondsMin: number | null
  readonly secondsMax: number | null
  readonly cluster: string
  /** The namespace of the cluster's limits. */
  readonly limits: string
  /** A JSON list of {@link Retention}. */
  readonly retention: string
  /** A worker knows no earlier epoch. */
  readonly seen?: undefined
}

const NOW_MS = "1000 * date_part('epoch', now())"

/** Whether the job `waiter` has dependencies, and all of them are open jobs of this cluster. */
const ONLY_WAITS = `(
      SELECT bool_and(${hasRow(`mpreg.job
        WHERE queue = (SELECT number FROM mpreg.queue WHERE cluster = @cluster AND name = d.queue_name)
          AND name = d.job_id AND ended IS NULL`)})
      FROM json_to_recordset(waiter.after::json) AS d (queue_name text, job_id text))`

/** A worker does this upkeep for every queue `q` of its cluster, whether it serves it or not. */
const OF_QUEUE = [
  hasRow(`mpreg.schedule WHERE queue = q.number AND NOT paused AND due <= ${NOW_MS}`),
  hasRow(`(SELECT after FROM mpreg.job WHERE queue = q.number AND state = 'blocked' OFFSET 0) waiter
      WHERE ${ONLY_WAITS} IS NOT TRUE`),
  hasRow(`mpreg.job WHERE queue * 1 = q.number AND ${HAS_TICKET} AND slot_due <= now()`),
  // A run that waits for a slot may be part of a deadlock.
  hasRow(inSlotStages('q.number', "'waiting'")),
  // The dependency of a failed job may have been retried.
  `q.name = ANY (@consumed::text[])
      AND ${hasRow('mpreg.job WHERE queue + 0 = q.number AND cause IS NOT NULL')}`,
]

const UPKEEP = [
  hasRow(`mpreg.queue q WHERE cluster = @cluster AND (${OF_QUEUE.join('\n      OR ')})`),
  hasRow('mpreg.pair WHERE namespace = @erasures'),
  `@keepsLimits::boolean AND ${hasRow(`(
      SELECT * FROM mpreg.pair WHERE namespace = @limits OFFSET 0) state
    WHERE expires <= ${NOW_MS} OR value::json->>'dueMs' IS NOT NULL`)}`,
  MAY_PRUNE,
  MAY_PRUNE_JOBS,
  `@secondsMin::float8 IS NOT NULL AND (
      SELECT (value::json->>'seconds')::float8
        BETWEEN @secondsMin::float8 AND coalesce(@secondsMax::float8, 'Infinity')
      FROM mpreg.pair WHERE namespace = ${RETENTION} AND key = 'workers') IS NOT TRUE`,
]

/**
 * It also enters the epoch, which notices a restore, and fails if the server accepts no writes.
 * `inMs` is the result of `findNextDue`.
 */
const askIfIdle = statement<Parameters, { hasUpkeep: boolean; inMs: number | null }>(`
  WITH ${ENTERED_EPOCH}
  SELECT (${NEXT_DUE}) AS "inMs",
    ${UPKEEP.join('\n    OR ')} AS "hasUpkeep"
  FROM entered`)

export class IdleCheck {
  readonly #query: Query
  readonly #cluster: string
  readonly #cursors: Cursors

  constructor(query: Query, cluster: string, cursors: Cursors) {
    this.#query = query
    this.#cluster = cluster
    this.#cursors = cursors
  }

  /** Resolves with 0 if upkeep is due, and otherwise with the time until the next work. */
  async idleForMs({ acceptedSeconds, ...question }: IdleQuestion): Promise<number> {
    const cluster = this.#cluster
    const [found] = await askIfIdle(this.#query, {
      ...question,
      ...this.#cursors.bounds,
      cluster,
      erasures: clusterHome(cluster) + question.erasures,
      limits: limitsNamespace(cluster),
      retention: JSON.stringify(question.retention),
      secondsMin: acceptedSeconds?.min ?? null,
      secondsMax: acceptedSeconds?.max ?? null,
    })
    return found?.hasUpkeep === false ? (found.inMs ?? Number.POSITIVE_INFINITY) : 0
  }
}
