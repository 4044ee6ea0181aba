/**
 * Shared by all transports of one process: clock and log, the keep-alive timer, default limits and
 * all counters.
 */

import type { Env, LogScope } from '../base/index.ts'
import { DEFAULT_LIMITS } from './constants.ts'
import { KeepAlive } from './keep-alive.ts'
import type { Limits } from './transport.ts'

/**
 * Totals since the process started; open connections are counted by the listeners and the network.
 */
export class TransportCounters {
  accepted = 0
  dialed = 0
  dialFailures = 0
  /** Refused before a connection existed: credentials, origin, certificate, or no room. */
  refused = 0
  closed = 0
  messagesSent = 0
  messagesReceived = 0
  /** Frames, headers included. */
  bytesSent = 0
  /** Payload only. */
  bytesReceived = 0
  /** Inbound messages that were not UTF-8. */
  malformed = 0
  /** Connections closed for an inbound message or stream over the limit. */
  oversized = 0
  slowConsumers = 0
  keepAliveTimeouts = 0
  /** How often reading from a client was paused because it did not read its answers. */
  backpressurePauses = 0
  /** Exceptions thrown by the receiver of a message; each is logged and the connection kept. */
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
