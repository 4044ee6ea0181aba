/**
 * Matches responses with requests and measures their latency. It records starts and completions,
 * keeps a bounded history, and computes statistics from it.
 *
 * A request that never completes is dropped after a timeout. The timer for that runs only while
 * there are open requests.
 */

import { BoundedQueue, type Cancel, type Env } from '../../core/base/index.ts'

export interface CorrelationOptions {
  /** The time after which a request that has not completed is dropped, in ms. */
  readonly timeoutMs?: number | undefined
  /**
   * The number of completed requests to keep. It is also the maximum number of open requests,
   * beyond which the oldest open one is dropped.
   */
  readonly historyMax?: number | undefined
}

/** The record of a finished request. */
export interface Completion {
  readonly responseData?: string | null | undefined
  readonly endpoint: string
  readonly connectionId: string
  readonly success: boolean
  readonly errorMessage?: string | null | undefined
  readonly metadata?: Readonly<Record<string, unknown>> | undefined
}

export interface CorrelationResult {
  readonly correlation_id: string
  readonly response_data: string | null
  readonly latency_ms: number
  readonly endpoint_used: string
  readonly connection_id: string
  readonly success: boolean
  readonly error_message: string | null
  readonly metadata: Readonly<Record<string, unknown>>
}

export interface CorrelationStatistics {
  readonly active_correlations: number
  readonly total_correlation_history: number
  /** The mean latency of the successful requests among the last 100, or 0 if there are none. */
  readonly average_latency_ms: number
  /** The success rate of the last 100 requests, or 100 if there are none. */
  readonly success_rate_percent: number
  /** The number of requests from which the two values above were computed. */
  readonly recent_operations: number
  /** The total number of requests that were dropped without completing. */
  readonly expired_total: number
}

export interface CorrelationTracker {
  /**
   * Records the start of a request and returns its id. If no `id` is given, it generates a UUIDv4.
   */
  start(id?: string): string
  /** Records the completion of a request. Returns undefined if the id is unknown or has expired. */
  complete(id: string, completion: Completion): CorrelationResult | undefined
  /** Drops the expired requests now and returns how many there were. */
  sweep(): number
  /** Returns the completed requests, oldest first. */
  history(): readonly CorrelationResult[]
  statistics(): CorrelationStatistics
  close(): void
}

const TIMEOUT_MS = 30_000
const HISTORY_MAX = 10_000
const SWEEP_MS = 60_000
/** The number of recent requests that the statistics cover. They do not cover the whole history. */
const RECENT = 100

export function createCorrelationTracker(
  env: Pick<Env, 'clock' | 'timers' | 'random'>,
  options: CorrelationOptions = {},
): CorrelationTracker {
  const timeoutMs = options.timeoutMs ?? TIMEOUT_MS
  const historyMax = options.historyMax ?? HISTORY_MAX
  const started = new Map<string, number>()
  const history = new BoundedQueue<CorrelationResult>(historyMax)
  const recent = new BoundedQueue<CorrelationResult>(RECENT)
  let expiredTotal = 0
  let cancelSweep: Cancel | undefined

  function rest(): void {
    if (started.size > 0) return
    cancelSweep?.()
    cancelSweep = undefined
  }

  function sweep(): number {
    const beforeMs = env.clock.monotonic() - timeoutMs
    let expired = 0
    for (const [id, startedMs] of started) {
      // The map is ordered by start time, so the loop can stop at the first request that has not
      // expired.
      if (startedMs > beforeMs) break
      started.delete(id)
      expired++
    }
    expiredTotal += expired
    rest()
    return expired
  }

  return {
    start(id = uuid4(env.random.bytes(16))) {
      started.delete(id)
      if (started.size >= historyMax) {
        for (const oldest of started.keys()) {
          started.delete(oldest)
          expiredTotal++
          break
        }
      }
      started.set(id, env.clock.monotonic())
      cancelSweep ??= env.timers.every(SWEEP_MS, sweep)
      return id
    },

    complete(id, completion) {
      const startedMs = started.get(id)
      if (startedMs === undefined) return undefined
      started.delete(id)
      rest()
      const result: CorrelationResult = {
        correlation_id: id,
        response_data: completion.responseData ?? null,
        latency_ms: env.clock.monotonic() - startedMs,
        endpoint_used: completion.endpoint,
        connection_id: completion.connectionId,
        success: completion.success,
        error_message: completion.errorMessage ?? null,
        metadata: completion.metadata ?? {},
      }
      history.push(result)
      recent.push(result)
      return result
    },

    sweep,
    history: () => [...history],

    statistics() {
      let successes = 0
      let latencyMs = 0
      for (const result of recent) {
        if (!result.success) continue
        successes++
        latencyMs += result.latency_ms
      }
      return {
        active_correlations: started.size,
        total_correlation_history: history.length,
        average_latency_ms: successes === 0 ? 0 : latencyMs / successes,
        success_rate_percent: recent.length === 0 ? 100 : (100 * successes) / recent.length,
        recent_operations: recent.length,
        expired_total: expiredTotal,
      }
    },

    close() {
      started.clear()
      rest()
    },
  }
}

/** Formats random bytes as a version 4 UUID (RFC 9562 §5.4). */
function uuid4(bytes: Uint8Array): string {
  const octets = Uint8Array.from(bytes)
  octets[6] = ((octets[6] as number) & 0x0f) | 0x40
  octets[8] = ((octets[8] as number) & 0x3f) | 0x80
  const hex = Array.from(octets, (octet) => octet.toString(16).padStart(2, '0')).join('')
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`
}
