/**
 * Graceful shutdown: before a node stops, other nodes take over its work and its running requests
 * finish.
 */
import { counted, type Env } from '../../../core/base/index.ts'
import type { Executor } from '../../../core/rpc/index.ts'
import type { Drain } from './drain.ts'

/** How long a node waits for running requests before it fails them. */
const DRAIN_MS = 500
/** The minimum time that running calls get to finish when a framework closes its application. */
const CALL_SECONDS_MIN = 30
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

/**
 * Refuses new calls of the application's functions from outside, and waits for the running ones for
 * `drainSeconds` or 30 s, whichever is longer. Streams may be endless, so they get only
 * `drainSeconds`. Whatever still runs after that is aborted.
 */
export async function finishCalls(
  env: Time & Pick<Env, 'log'>,
  executor: Pick<Executor, 'refuseOutside'>,
  { drainSeconds, isBuiltin }: { drainSeconds: number; isBuiltin(name: string): boolean },
): Promise<void> {
  const runs = executor.refuseOutside((fun) => !isBuiltin(fun))
  const seconds = Math.max(drainSeconds, CALL_SECONDS_MIN)
  const streamsUntilMs = env.clock.monotonic() + Math.max(drainSeconds * 1000, DRAIN_MS)
  await until(env, seconds * 1000, () => {
    const isLate = env.clock.monotonic() >= streamsUntilMs
    return runs.every((run) => run.answered || (isLate && run.isStreaming))
  })
  const left = runs.filter((run) => !run.answered)
  const calls = left.filter((run) => !run.isStreaming).length
  for (const run of left) run.stop()
  if (calls > 0)
    env.log
      .scope('server')
      .warn(
        `the node aborts ${counted(calls, 'call')} still running after ${seconds} s. Raise drain_seconds to wait longer`,
      )
}

export function drained(time: Time, executor: Pick<Executor, 'snapshot'>): Promise<void> {
  return until(time, DRAIN_MS, () => executor.snapshot().requests_in_flight === 0)
}

function until({ clock, timers }: Time, longestMs: number, isDone: () => boolean): Promise<void> {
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
