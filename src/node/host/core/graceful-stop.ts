/**
 * Graceful shutdown: before a node stops, other nodes take over its work and its running requests
 * finish.
 */
import type { Env } from '../../../core/base/index.ts'
import type { Executor } from '../../../core/rpc/index.ts'
import type { Drain } from './drain.ts'

/** How long a node waits for running requests before it fails them. */
export const DRAIN_MS = 500
/** The minimum time that running calls and handlers get to finish when their node stops. */
export const WORK_SECONDS_MIN = 30
const POLL_INTERVAL_MS = 10
/**
 * How long the news that a node is out of service takes to spread. Other nodes learn it
 * immediately, whereas cluster clients poll every 5 s.
 */
const NODES_NOTICE_MS = 500
const CLIENTS_NOTICE_MS = 6_000

type Time = Pick<Env, 'clock' | 'timers'>

/** Takes the node out of service and waits up to `longestMs` until it is no longer needed. */
export function leaveService(time: Time, drain: Drain, longestMs: number): Promise<void> {
  const startedMs = time.clock.monotonic()
  drain.set(true)
  return until(time, longestMs, () => {
    const { clients = 0, left = [] } = drain.state() ?? {}
    return (
      left.length === 0 &&
      time.clock.monotonic() - startedMs >= (clients > 0 ? CLIENTS_NOTICE_MS : NODES_NOTICE_MS)
    )
  })
}

export function drained(time: Time, executor: Pick<Executor, 'snapshot'>): Promise<void> {
  return until(time, DRAIN_MS, () => executor.snapshot().requests_in_flight === 0)
}

/** Resolves when `isDone` holds, or after `longestMs`. */
export function until(
  { clock, timers }: Time,
  longestMs: number,
  isDone: () => boolean,
): Promise<void> {
  const deadline = clock.monotonic() + longestMs
  return new Promise((resolve) => {
    if (isDone()) {
      resolve()
      return
    }
    const cancel = timers.every(POLL_INTERVAL_MS, () => {
      if (!isDone() && clock.monotonic() < deadline) return
      cancel()
      resolve()
    })
  })
}
