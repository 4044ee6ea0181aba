/** The workers that have only the database, as the management API serves them under `/workers`. */
import {
  amount,
  count,
  flag,
  list,
  nullable,
  oneOf,
  optional,
  type ReadOnly,
  record,
  text,
  time,
} from './monitoring-fields.ts'

const workerCallRow = record({
  started_at: time,
  /** For a call that has not returned, this ends with its last sign of life. */
  seconds: amount,
  /** A call that is `killed` has never returned, and one that has `failed` has rejected. */
  state: oneOf(['running', 'returned', 'failed', 'killed']),
  is_scheduled: flag,
  for_ms: nullable(amount),
  /** The number of steps and handlers that it has begun. */
  tasks: count,
  /** What a running or killed call was last doing, such as `step 'charge' of workflow 'order'`. */
  doing: optional(text),
})
export type WorkerCallRow = ReadOnly<typeof workerCallRow>

export const workerRow = record({
  name: text,
  release: nullable(text),
  queues: list(text),
  /** The start of the latest call with `scheduled: true`. */
  scheduled_at: nullable(time),
  /** The usual time between two calls of the scheduler, if they are regular. */
  period_seconds: nullable(amount),
  /** The result `nextDueAt` of the latest call that has returned. */
  next_due_at: nullable(time),
  /**
   * The codes of the faults in its calls, such as `scheduler_stopped`. Absent if there are none.
   */
  fault_codes: optional(list(text)),
  /** The latest calls, the newest first. */
  calls: list(workerCallRow),
})
export type WorkerRow = ReadOnly<typeof workerRow>
