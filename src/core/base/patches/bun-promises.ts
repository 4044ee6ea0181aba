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

/**
 * With `then` replaced, an async stack trace ends at a `Promise.race`. It has a frame of this name
 * for as long as the race is undecided.
 */
export const OPEN_RACE_FRAME = 'awaitInOpenRace'

/** @param applies Whether the calling code gets the replacements, and not the original methods. */
export function replacePromiseMethods(patch: Patch, applies: () => boolean): void {
  const [originalThen, originalRace] = [Promise.prototype.then, Promise.race]
  function then(this: Promise<unknown>, onValue?: Handler, onError?: Handler) {
    return applies() && this.constructor === Promise
      ? thenByAwait(this, onValue, onError)
      : originalThen.call(this, onValue, onError)
  }
  function race(this: unknown, values: unknown[]) {
    return applies() && this === Promise ? raceByAwait(values) : originalRace.call(this, values)
  }
  patch.replace(Promise.prototype, 'then', { value: then })
  patch.replace(Promise, 'race', { value: race })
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

function raceByAwait(values: Iterable<unknown>): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const members = [...values].map((value) => Promise.resolve(value))
    // A minifier keeps the name of a method.
    const frames = {
      async awaitInOpenRace(member: Promise<unknown>) {
        try {
          resolve(await member)
        } catch (error) {
          reject(error)
        }
        // A stack trace ends at a promise with two handlers.
        for (const loser of members.splice(0)) loser.catch(() => {})
      },
    }
    for (const member of members) void frames[OPEN_RACE_FRAME](member)
  })
}
