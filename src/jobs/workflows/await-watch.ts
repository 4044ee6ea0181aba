/**
 * Notices when a promise is awaited for the first time, without changing when it settles.
 *
 * `await`, `then` and the combinators of `Promise` all read the promise's `constructor`
 * (ECMAScript, PromiseResolve and SpeciesConstructor). A watched promise answers with `Promise`, so
 * it is treated as a native one. A subclass with its own `then` would settle later, and lose races
 * that it has won.
 */

import { hiddenField } from '../../core/base/index.ts'

const watchers = /* @__PURE__ */ hiddenField<object, () => void>()

const WATCHED: object = Object.create(Promise.prototype, {
  constructor: {
    get(this: object) {
      watchers.get(this)?.()
      return Promise
    },
  },
  // A handler for errors alone does not wait for the result, unless its own promise is awaited.
  catch: {
    value(this: Promise<unknown>, onRejected: (error: unknown) => unknown) {
      const onAwait = watchers.get(this) as () => void
      watchers.set(this, undefined)
      const caught = this.then(undefined, onRejected)
      watchers.set(this, onAwait)
      return watchAwaits(caught, onAwait)
    },
  },
})

/**
 * Returns the same promise. From now on, `onAwait` is called whenever code waits for its result.
 */
export function watchAwaits<T>(promise: Promise<T>, onAwait: () => void): Promise<T> {
  watchers.set(promise, onAwait)
  return Object.setPrototypeOf(promise, WATCHED)
}
