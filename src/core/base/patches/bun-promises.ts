/**
 * Makes the promises of Bun pass on what those of V8 do, for the code of workflows.
 *
 * Bun loses the async context of a rejection that passes from one promise to the next without a
 * handler: in `then` with one argument, in `Promise.all` and its relatives, and where a function
 * returns a promise. Such a rejection would end the process, because no run would own it. Once
 * `then` is replaced, the engine calls it in all these cases, and the replacement uses `await`,
 * which keeps the context. The order of all callbacks stays the same.
 */
import type { Patch } from './patch.ts'

type Handler = (outcome: unknown) => unknown

/** @param applies Whether the calling code gets the replacement, and not the original method. */
export function replaceThen(patch: Patch, applies: () => boolean): void {
  const originalThen = Promise.prototype.then
  function then(this: Promise<unknown>, onValue?: Handler, onError?: Handler) {
    return applies() && this.constructor === Promise
      ? thenByAwait(this, onValue, onError)
      : originalThen.call(this, onValue, onError)
  }
  patch.replace(Promise.prototype, 'then', { value: then })
}

async function thenByAwait(promise: Promise<unknown>, onValue?: Handler, onError?: Handler) {
  let value: unknown
  try {
    value = await promise
  } catch (error) {
    if (typeof onError === 'function') return onError(error)
    throw error
  }
  return typeof onValue === 'function' ? onValue(value) : value
}
