/**
 * Builds the argument of a step's function. Its `signal` is an own getter, so that a copy of the
 * object has the signal too, while a step that never reads it needs none.
 *
 * All steps share that getter. V8 allocates an accessor in its old generation, so a closure for
 * each step would keep every run in memory until the next full collection.
 */
import type { Step } from './workflow-api.ts'

const SIGNAL_OF = Symbol('signalOf')

const SIGNAL: PropertyDescriptor = {
  configurable: true,
  enumerable: true,
  get(this: { readonly [SIGNAL_OF]: () => AbortSignal }): AbortSignal {
    return this[SIGNAL_OF]()
  },
}

export function withSignal(step: Omit<Step, 'signal'>, signalOf: () => AbortSignal): Step {
  // A proxy may return another value, such as a bound function, only for a configurable member.
  Object.defineProperty(step, SIGNAL_OF, { configurable: true, value: signalOf })
  return Object.defineProperty(step, 'signal', SIGNAL) as Step
}
