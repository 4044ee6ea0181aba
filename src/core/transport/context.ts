/**
 * The state shared by all transports of one process: the clock, the log, the keep-alive timer, the
 * default limits and the counters.
 */

import type { Env, LogScope } from '../base/index.ts'
import { DEFAULT_LIMITS } from './constants.ts'
import { KeepAlive } from './keep-alive.ts'
import type { Limits } from './transport.ts'

/**
 * Totals since the process started. Currently open connections are counted by the listeners and the
 * network instead.
 */
export class TransportCounters {
  accepted = 0
  dialed = 0
  dialFailures = 0
  /**
   * Connection attempts refused because of their credentials, origin or certificate, or because of
   * the connection limit.
   */
  refused = 0
  closed = 0
  messagesSent = 0
  messagesReceived = 0
  /** The number of bytes sent, including frame headers. */
  bytesSent = 0
  /** The number of payload bytes received, excluding frame headers. */
  bytesReceived = 0
  /** The number of inbound messages that were not valid UTF-8. */
  malformed = 0
  /**
   * The number of connections closed because an inbound message or stream exceeded the size limit.
   */
  oversized = 0
  slowConsumers = 0
  keepAliveTimeouts = 0
  /** How often reading from a client was paused because it did not read its answers. */
  backpressurePauses = 0
  /**
   * The number of exceptions thrown by message handlers. Each one is logged, and the connection
   * stays open.
   */
  handlerFailures = 0
}

export interface TransportContext {
  readonly env: Env
  readonly log: LogScope
  readonly limits: Limits
  readonly keepAlive: KeepAlive
  readonly counters: TransportCounters
}

export function createTransportContext(env: Env, limits: Partial<Limits> = {}): TransportContext {
  return {
    env,
    log: env.log.scope('core.transport'),
    limits: { ...DEFAULT_LIMITS, ...limits },
    keepAlive: new KeepAlive(env),
    counters: new TransportCounters(),
  }
}
