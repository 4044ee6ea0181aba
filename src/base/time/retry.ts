/** Waiting that outlives the restart of a node, a change of leader, or a lost connection. */
import type { Env } from '../env.ts'

/** Codes of errors that another attempt may not meet. */
const TRANSIENT: ReadonlySet<unknown> = new Set([
  'no_majority',
  'outcome_unknown',
  'connection_lost',
  'not_connected',
  'request_timeout',
  'result_unknown',
  'timed_out',
  'overloaded',
  'rate_limited',
])
/**
 * How nodes say that a call ended with one of them, or did not reach it. It is part of the message
 * of a failed execution.
 */
const TRANSIENT_TEXT =
  /the node stopped while the function was running|\bfabric_(?!routing_disabled)[a-z_]+/
/** The function was reached and ran. What the message says after this is about another call. */
const NESTED_CALL_TEXT = 'NestedCallError: '

const PAUSE_INITIAL_MS = 250
const PAUSE_MAX_MS = 5_000

/**
 * Whether to ask again after an error.
 *
 * @param wasAnswered the same was asked before with success. Then the way exists, and even a
 *   function that no node knows is only away: a node that has just started learns the functions of
 *   others within a moment.
 */
export function isTransientError(error: unknown, wasAnswered: boolean): boolean {
  const { code, message, missing } = error as {
    readonly code?: unknown
    readonly message?: unknown
    readonly missing?: readonly string[]
  }
  if (code === 'command_not_found') return wasAnswered
  // Members that are out of reach from the beginning may be a wrong setting: the caller should hear
  // of it.
  if (code === 'no_majority') return wasAnswered || missing?.length === 0
  if (code !== 'execution_failed') return TRANSIENT.has(code)
  return TRANSIENT_TEXT.test(`${message}`) && !`${message}`.includes(NESTED_CALL_TEXT)
}

/**
 * Waits before the next attempt: longer after each failure, and not as long as others that failed
 * at the same time.
 */
export function backOff(
  { random, timers }: Pick<Env, 'random' | 'timers'>,
  failures: number,
  signal?: AbortSignal,
): Promise<void> {
  const ms = Math.min(PAUSE_MAX_MS, PAUSE_INITIAL_MS * 2 ** Math.min(failures - 1, 10))
  let cancel = (): void => {}
  const over = new Promise<void>((resolve) => {
    cancel = timers.after(ms * (0.5 + random.next() / 2), resolve)
  })
  return unlessAborted(over, signal).finally(() => cancel())
}

/**
 * The same promise, which rejects with the reason of the signal as soon as that aborts. Nothing of
 * it stays at the signal.
 */
export function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return promise
  return new Promise<T>((resolve, reject) => {
    const abort = (): void => reject(signal.reason)
    if (signal.aborted) abort()
    else signal.addEventListener('abort', abort, { once: true })
    promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort))
  })
}
