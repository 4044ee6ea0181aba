/** Observes how a method of a driver ends, without changing what its caller sees. */
import { resumeScope } from '../../../core/base/index.ts'
import type { Caller } from '../dependency-meters.ts'
import type { Method } from '../wrap-method.ts'

/** It gets what a callback would get. */
export type Settle = (error: unknown, result?: unknown) => void

/**
 * A driver calls back in the context of the code that opened or freed the connection. The wrapper
 * restores the caller's scope, and leaves the contexts of the application as they are.
 */
export function observedCallback(callback: unknown, { scope }: Caller, settle: Settle) {
  return function (this: unknown, ...results: unknown[]): unknown {
    settle(results[0], results[1])
    return resumeScope(scope, () => (callback as Method<unknown>).apply(this, results))
  }
}

/**
 * Returns the promise to hand to the application. A handler beside the application's own would
 * hide an unhandled rejection, and would cut the asynchronous stack trace.
 */
export function observedPromise(promise: unknown, { origin }: Caller, settle?: Settle): unknown {
  origin?.expectPromise()
  return (promise as PromiseLike<unknown>).then(
    (result) => {
      settle?.(undefined, result)
      origin?.settled()
      return result
    },
    (error) => {
      settle?.(error)
      origin?.settled()
      throw error
    },
  )
}
