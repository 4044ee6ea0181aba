/**
 * Notices when a promise is awaited, without changing when it settles.
 *
 * `await`, `then` and the combinators of `Promise` all read the promise's `constructor`
 * (ECMAScript, PromiseResolve and SpeciesConstructor). A watched promise answers with `Promise`, so
 * it is treated as a native one. A subclass would settle later, and lose races
 * that it has won.
 */

import { hiddenField } from '../../core/base/index.ts'

/** With `then`, a callback or a combinator has got the promise. */
type Watcher = (how: 'await' | 'then') => void
type Handler = (outcome: unknown) => unknown

const watchers = /* @__PURE__ */ hiddenField<object, readonly Watcher[]>()

const WATCHED: object = Object.create(Promise.prototype, {
  constructor: {
    get(this: object) {
      for (const watcher of watchers.get(this) ?? []) watcher('await')
      return Promise
    },
  },
  // biome-ignore lint/suspicious/noThenProperty: this is the prototype of promises.
  then: {
    value(this: Promise<unknown>, onValue?: Handler, onError?: Handler) {
      const own = watchers.get(this) ?? []
      watchers.set(this, [])
      const derived = Promise.prototype.then.call(this, onValue, onError)
      watchers.set(this, own)
      // A handler for errors alone does not wait for the result, unless its own promise is awaited.
      if (typeof onValue === 'function') for (const watcher of own) watcher('then')
      watchers.set(derived, own)
      return Object.setPrototypeOf(derived, WATCHED)
    },
  },
})

/**
 * Returns the same promise. From now on, `onAwait` is called whenever code waits for its result, or
 * for that of a promise which `then` or `catch` derives from it.
 */
export function watchAwaits<T>(promise: Promise<T>, onAwait: Watcher): Promise<T> {
  const others = watchers.get(promise) ?? []
  if (!others.includes(onAwait)) watchers.set(promise, [...others, onAwait])
  return Object.setPrototypeOf(promise, WATCHED)
}
