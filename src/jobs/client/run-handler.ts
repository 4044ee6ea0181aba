/**
 * Runs the handler of a message or a batch, and gives up on it when its time is over, or when one
 * of its callbacks has thrown outside its promise. Such a promise usually never settles, and the
 * consumer would extend the message for ever.
 */
import { type Cancel, type Env, errorFrom, isThenable } from '../../core/base/index.ts'
import { HandlerTimeoutError } from '../../core/wire/browser.ts'

export interface HandlerRun {
  readonly timeoutMs: number | undefined
  handle(): unknown
  /** @param running is set if the handler may still be at work, and resolves when it has ended */
  onGiveUp(error: Error, running?: Promise<void>): void
}

/** A handler that ends this soon after an uncaught error did not depend on the failed callback. */
const UNCAUGHT_GRACE_MS = 1_000

export type HandlerEnv = Pick<Env, 'timers' | 'uncaught'>

/** Whether {@link runHandler} has anything to watch. If not, the handler can be called directly. */
export function needsWatching({ uncaught }: HandlerEnv, timeoutMs: number | undefined): boolean {
  return timeoutMs !== undefined || uncaught?.areSurvived() === true
}

/** Returns what the handler returns. A promise rejects as soon as the handler is given up. */
export function runHandler({ timers, uncaught }: HandlerEnv, run: HandlerRun): unknown {
  const { handle, onGiveUp, timeoutMs } = run
  let cancelGrace: Cancel | undefined
  let cancelLimit: Cancel | undefined
  /** Set while the handler's promise is awaited. */
  let reject: ((error: unknown) => void) | undefined

  function end(): void {
    reject = undefined
    cancelGrace?.()
    cancelLimit?.()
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
  const result = isTraced ? uncaught.trace(handle, onUncaught) : handle()
  if (!isThenable(result)) return result
  const outcome = Promise.withResolvers()
  reject = outcome.reject
  const running = Promise.resolve(result).then(outcome.resolve, outcome.reject).then(end)
  if (timeoutMs !== undefined)
    cancelLimit = timers.after(timeoutMs, () => giveUp(new HandlerTimeoutError(timeoutMs), running))
  return outcome.promise
}
