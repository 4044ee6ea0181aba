/**
 * Tells whether code runs inside a consumer's own handler, where waiting for the consumer's
 * handlers to end would never finish.
 */
import { isThenable } from '../../core/base/index.ts'

interface HandlerCall {
  readonly owner: OwnHandler
  isOver: boolean
}

interface NodeProcess {
  getBuiltinModule?(name: 'async_hooks'): {
    AsyncLocalStorage: new () => {
      run<T>(run: HandlerCall, work: () => T): T
      getStore(): HandlerCall | undefined
    }
  }
}

const { process } = globalThis as { process?: NodeProcess }
const hooks = process?.getBuiltinModule?.('async_hooks')
const storage = hooks && new hooks.AsyncLocalStorage()

export class OwnHandler {
  #isOnStack = false

  get isRunning(): boolean {
    const run = storage?.getStore()
    return this.#isOnStack || (run?.owner === this && !run.isOver)
  }

  /** Wraps a handler. In a browser, it is recognised only until its first `await`. */
  track<Args extends unknown[]>(handle: (...args: Args) => unknown): typeof handle {
    return (...args) => {
      const run = { owner: this, isOver: true }
      this.#isOnStack = true
      try {
        const result =
          storage === undefined ? handle(...args) : storage.run(run, () => handle(...args))
        if (storage === undefined || !isThenable(result)) return result
        run.isOver = false
        return Promise.resolve(result).finally(() => Object.assign(run, { isOver: true }))
      } finally {
        this.#isOnStack = false
      }
    }
  }
}
