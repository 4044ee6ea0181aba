/**
 * A delivery to a replica's own consumer is *leased*: it outlasts its deadline until the replica is
 * declared dead, because the consumer cannot extend it during an outage. `mpreg.is_leased` has the
 * exact rule. Only the replica knows whether it has had the database, so it alone times out those
 * deliveries that its consumers have dropped.
 */
import { STATEMENT_SECONDS } from '../../../core/storage/postgres/connection.ts'

/** A shorter interruption cannot make a consumer miss the deadline of a leased delivery. */
const INTERRUPTION_MS_MIN = 5_000
/** An extension may hang on a dead connection for a statement's whole time before it is retried. */
const RECOVERY_MS = (STATEMENT_SECONDS + 15) * 1000

export class DeliveryLeases {
  #sweptMs: number | undefined
  #recoveredMs = 0
  /** The server's time of this node's latest heartbeat, in Unix milliseconds. */
  heartbeatMs = 0

  /**
   * Called by each sweep that has reached the database. It returns the server's time up to which
   * deadlines count. A statement that is held up on its way therefore judges no later deadline.
   */
  judgedUntilMs(): number {
    const nowMs = performance.now()
    if (nowMs - (this.#sweptMs ?? nowMs) >= INTERRUPTION_MS_MIN)
      this.#recoveredMs = nowMs + RECOVERY_MS
    this.#sweptMs = nowMs
    return nowMs < this.#recoveredMs ? 0 : this.heartbeatMs
  }
}
