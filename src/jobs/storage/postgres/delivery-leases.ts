/**
 * A delivery to a replica's own consumer is *leased*: it outlasts its deadline, because the
 * consumer cannot extend it during an outage. `mpreg.is_leased` has the exact rule. Only a process
 * that has had the database for long enough can tell that no outage is to blame, so only such a
 * process times it out. A serverless worker may never last that long. It replaces the lease with a
 * last deadline instead.
 */
import { STATEMENT_SECONDS } from '../../../core/storage/postgres/connection.ts'

/** A shorter interruption cannot make a consumer miss the deadline of a leased delivery. */
const INTERRUPTION_MS_MIN = 5_000
/** An extension may hang on a dead connection for a statement's whole time before it is retried. */
export const RECOVERY_SECONDS = STATEMENT_SECONDS + 15

export interface LeaseVerdict {
  /**
   * The server's time up to which deadlines count. A statement that is held up on its way therefore
   * judges no later deadline.
   */
  readonly judgedUntilMs: number
  /** Whether that includes other replicas. A new process may have started just after an outage. */
  readonly judgesOthers: boolean
}

export class DeliveryLeases {
  #sweptMs: number | undefined
  #steadySinceMs: number | undefined
  #wasInterrupted = false
  /** The server's time of this node's latest heartbeat, in Unix milliseconds. */
  heartbeatMs = 0

  /** Called by each sweep that has reached the database, with the monotonic time. */
  noteSweep(nowMs: number): LeaseVerdict {
    this.#steadySinceMs ??= nowMs
    if (nowMs - (this.#sweptMs ?? nowMs) >= INTERRUPTION_MS_MIN) {
      this.#steadySinceMs = nowMs
      this.#wasInterrupted = true
    }
    this.#sweptMs = nowMs
    const isSteady = nowMs - this.#steadySinceMs >= RECOVERY_SECONDS * 1000
    const judgedUntilMs = isSteady || !this.#wasInterrupted ? this.heartbeatMs : 0
    return { judgedUntilMs, judgesOthers: isSteady }
  }
}
