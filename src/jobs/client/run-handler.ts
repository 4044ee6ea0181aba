/**
 * Runs the handler of a message or a batch, and gives up on it when its time is over, or when one
 * of its callbacks has thrown outside its promise. Such a promise usually never settles, and the
 * consumer would extend the message for ever.
 */

import { type Cancel, type Env, errorFrom, isThenable } from '../../core/base/index.ts'
import { HandlerTimeoutError } from '../../core/wire/browser.ts'
import type { WorkTimeLimitError } from './job-errors.ts'

export interface HandlerRun {
  readonly timeoutMs: number | undefined
  /** Set for the delivery of a run, whose steps are watched one by one. */
  readonly isRun?: boolean
  readonly task?: WatchedTask | undefined
  handle(): unknown
  /** @param running is set if the handler may still be at work, and resolves when it has ended */
  onGiveUp(error: Error, running?: Promise<void>): void
}

/** Names a handler, or with `step` a step, for the record of a call of `work`. */
export interface WatchedTask {
  readonly queue: string
  readonly step?: string | undefined
}

/** A handler that ends this soon after an uncaught error did not depend on the failed callback. */
const UNCAUGHT_GRACE_MS = 1_000

export type HandlerEnv = Pick<Env, 'timers' | 'uncaught'> & { readonly timeLimit?: TimeLimit }

/** The end of `work({ forMs })`, by which all handlers and steps must be over. */
export interface TimeLimit {
  /** Calls `onEnd` if the work that begins now has not been cancelled by then. */
  watch(onEnd: (error: WorkTimeLimitError) => void, run: Pick<HandlerRun, 'isRun' | 'task'>): Cancel
  /** Resolves with true if the delivery has only begun too late, and its failure uses no retry. */
  excuse(
    error: unknown,
    consumer: { readonly queue: string; readonly subscriberId: string },
    delivery: { readonly messageId: string; readonly attempt: number },
  ): Promise<boolean>
}

/** Whether {@link runHandler} has anything to watch. If not, the handler can be called directly. */
export function needsWatching(
  { timeLimit, uncaught }: HandlerEnv,
  timeoutMs: number | undefined,
): boolean {
  return (timeoutMs ?? timeLimit) !== undefined || uncaught?.areSurvived() === true
}

/** Returns what the handler returns. A promise rejects as soon as the handler is given up. */
export function runHandler({ timeLimit, timers, uncaught }: HandlerEnv, run: HandlerRun): unknown {
  const { handle, onGiveUp, timeoutMs } = run
  let cancelGrace: Cancel | undefined
  let cancelLimit: Cancel | undefined
  let cancelEnd: Cancel | undefined
  /** Set while the handler's promise is awaited. */
  let reject: ((error: unknown) => void) | undefined

  function end(): void {
    reject = undefined
    cancelGrace?.()
    cancelLimit?.()
    cancelEnd?.()
    if (isTraced) uncaught.end?.(onUncaught)
  }

  function giveUp(error: Error, running?: Promise<void>): void {
    onGiveUp(error, running)
    reject?.(error)
    end()
  }

  function onUncaught(error: unknown): void {
    if (reject !== undefined)
      cancelGrace ??= timers.after(UNCAUGHT_GRACE_MS, () => giveUp(errorFrom(error)))
  }

  const isTraced = uncaught?.areSurvived() === true
  let result: unknown
  try {
    result = isTraced ? uncaught.trace(handle, onUncaught) : handle()
  } finally {
    if (!isThenable(result)) end()
  }
  if (!isThenable(result)) return result
  const outcome = Promise.withResolvers()
  reject = outcome.reject
  const running = Promise.resolve(result).then(outcome.resolve, outcome.reject).then(end)
  if (timeoutMs !== undefined)
    cancelLimit = timers.after(timeoutMs, () => giveUp(new HandlerTimeoutError(timeoutMs), running))
  cancelEnd = timeLimit?.watch((error) => giveUp(error, running), run)
  return outcome.promise
}
