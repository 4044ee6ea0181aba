/**
 * Models the effects of a network path on the data sent over it: latency, loss, duplication,
 * reordering and bandwidth.
 *
 * Connections are streams, so an application never sees a lost, duplicated or reordered segment.
 * TCP repairs these faults, and the repair costs time. Loss causes a retransmission delay, and a
 * connection reset once the kernel gives up. Reordering causes a wait for the missing segment.
 * Duplication only costs bytes. The model behaves the same way, so the simulated network never
 * delivers a message twice.
 */
import type { Random } from '../../core/base/index.ts'

/**
 * The one-way delay in milliseconds. It is either constant, uniformly distributed between two
 * bounds, or lognormal (most values are near the median and a few are far above it).
 */
export type Latency =
  | number
  | { readonly kind: 'uniform'; readonly minMs: number; readonly maxMs: number }
  | { readonly kind: 'lognormal'; readonly medianMs: number; readonly sigma: number }

export interface Conditions {
  readonly latency: Latency
  /**
   * The fraction of segments that are lost, from 0 to 1. Each retransmission is lost with the same
   * probability.
   */
  readonly loss: number
  /**
   * The fraction of segments that arrive twice. The receiver's kernel drops the duplicate, but its
   * bytes still count as sent.
   */
  readonly duplication: number
  /**
   * The fraction of segments that are overtaken by others. Such a segment is delayed by up to one
   * additional latency.
   */
  readonly reordering: number
  /**
   * The bandwidth of each direction of a connection, in bytes per second. It is unlimited by
   * default.
   */
  readonly bytesPerSecond: number
}

export const GOOD_CONDITIONS: Conditions = {
  latency: { kind: 'uniform', minMs: 0.2, maxMs: 1 },
  loss: 0,
  duplication: 0,
  reordering: 0,
  bytesPerSecond: Number.POSITIVE_INFINITY,
}

/**
 * The first retransmission timeout in milliseconds, which doubles with each retry. This is Linux's
 * TCP_RTO_MIN.
 */
const RETRANSMIT_MS = 200
/** The number of retransmissions after which the kernel gives up. This is Linux's tcp_retries2. */
const RETRANSMISSIONS_MAX = 15

function latencyMs(latency: Latency, random: Random): number {
  if (typeof latency === 'number') return latency
  if (latency.kind === 'uniform')
    return latency.minMs + random.next() * (latency.maxMs - latency.minMs)
  return latency.medianMs * Math.exp(latency.sigma * standardNormal(random))
}

/**
 * Returns how many milliseconds one segment takes to arrive, including retransmissions. Returns
 * infinity if every retransmission was lost, which means that the connection is dead.
 */
export function crossingMs(conditions: Conditions, random: Random): number {
  const { latency, loss, reordering } = conditions
  let ms = latencyMs(latency, random)
  if (loss > 0) {
    let timeoutMs = RETRANSMIT_MS
    for (let lost = 0; random.next() < loss; lost++) {
      if (lost === RETRANSMISSIONS_MAX) return Number.POSITIVE_INFINITY
      ms += timeoutMs
      timeoutMs *= 2
    }
  }
  if (reordering > 0 && random.next() < reordering) ms += latencyMs(latency, random) * random.next()
  return ms
}

/**
 * Draws from the standard normal distribution, using one of the two values of the Box-Muller
 * transform (1958).
 */
function standardNormal(random: Random): number {
  return Math.sqrt(-2 * Math.log(1 - random.next())) * Math.cos(2 * Math.PI * random.next())
}
