/**
 * Retry helpers for waits that must survive a node restart, a leader change or a lost connection.
 */

import type { LiteEnv } from '../env.ts'
import { backoffMs } from './backoff.ts'

/** The codes of errors that may not recur on a retry. */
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
 * Says in an `execution_failed` error that the node stopped during the call. The error has no field
 * for this, and released nodes and clients write and read the phrase, so it is part of the
 * protocol.
 */
export const NODE_STOPPED_TEXT = 'the node stopped while the function was running'
/**
 * Matches the codes in an `execution_failed` error which say that the call did not reach a node.
 */
const UNDELIVERED_CODE = /\bfabric_(?!routing_disabled)[a-z_]+/
/** The function was reached and ran. What the message says after this is about another call. */
const NESTED_CALL_TEXT = 'NestedCallError: '

const PAUSE_INITIAL_MS = 250
const PAUSE_MAX_MS = 5_000

/**
 * Returns whether a request should be retried after this error.
 * @param wasAnswered Whether the same request has succeeded before. If so, a route exists, and even
 *   a function that no node knows is only temporarily unavailable: a node that has just started
 *   learns the functions of the other nodes within a moment.
 */
export function isTransientError(error: unknown, wasAnswered: boolean): boolean {
  const { code, message, missing } = error as {
    readonly code?: unknown
    readonly message?: unknown
    readonly missing?: readonly string[]
  }
  if (code === 'command_not_found') return wasAnswered
  // Members that have been unreachable from the start may be misconfigured, so the caller should
  // get the error.
  if (code === 'no_majority') return wasAnswered || missing?.length === 0
  if (code !== 'execution_failed') return TRANSIENT.has(code)
  const text = `${message}`
  if (text.includes(NESTED_CALL_TEXT)) return false
  return text.includes(NODE_STOPPED_TEXT) || UNDELIVERED_CODE.test(text)
}

/**
 * Waits before the next attempt, using exponential back-off. Jitter keeps callers that failed at
 * the same time from retrying at the same time.
 */
export function backOff(
  { random, timers }: Pick<LiteEnv, 'random' | 'timers'>,
  failures: number,
  signal?: AbortSignal,
): Promise<void> {
  const ms = backoffMs(
    { initialMs: PAUSE_INITIAL_MS, maxMs: PAUSE_MAX_MS },
    failures,
    random.next(),
  )
  let cancel = (): void => {}
  const over = new Promise<void>((resolve) => {
    cancel = timers.after(ms, resolve)
  })
  return unlessAborted(over, signal).finally(() => cancel())
}

/**
 * Settles like `promise`, but rejects with the signal's reason as soon as the signal aborts. It
 * leaves no listener on the signal.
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
