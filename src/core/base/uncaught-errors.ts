/** Traces the exceptions that no code catches to the handler whose callback has thrown them. */
import type { Cancel, LogScope, UncaughtErrors } from './env.ts'
import { followTimers, type ResourceHooks } from './patches/deno-timers.ts'
import { sharedPatch } from './patches/patch.ts'

type ErrorListener = (error: unknown) => void

/** A timer may keep it for ever, so it lets go of the listener when the work ends. */
interface Tracing {
  onError: ErrorListener | undefined
  readonly release: Cancel
}

interface TracingStorage {
  run<T>(store: Tracing, work: () => T): T
  getStore(): Tracing | undefined
}

/** The parts of the Node.js `process` that are needed. Browsers have none of them. */
interface NodeProcess {
  readonly versions?: { readonly deno?: string }
  getBuiltinModule(
    name: 'async_hooks',
  ): ResourceHooks & { AsyncLocalStorage: new () => TracingStorage }
  listenerCount(event: 'uncaughtException'): number
  on(event: 'uncaughtExceptionMonitor', listener: ErrorListener): void
  off(event: 'uncaughtExceptionMonitor', listener: ErrorListener): void
}

const { process } = globalThis as unknown as { process: NodeProcess }
const storage = /* @__PURE__ */ createStorage()

/** The monitor event only observes errors, and does not keep the process from ending. */
const monitor = /* @__PURE__ */ sharedPatch('uncaught-exceptions', (patch) => {
  const current = () => storage?.getStore()
  const hooks = process.getBuiltinModule('async_hooks')
  const ofTimer = process.versions?.deno ? followTimers(patch, hooks, current) : undefined
  const listener: ErrorListener = (error) => (current() ?? ofTimer?.())?.onError?.(error)
  process.on('uncaughtExceptionMonitor', listener)
  patch.onUndo(() => process.off('uncaughtExceptionMonitor', listener))
})

function createStorage(): TracingStorage | undefined {
  const hooks = process?.getBuiltinModule?.('async_hooks')
  return hooks && new hooks.AsyncLocalStorage()
}

export function createUncaughtErrors(log: LogScope): UncaughtErrors | undefined {
  if (storage === undefined) return undefined
  const tracings = new WeakMap<ErrorListener, Tracing>()
  return {
    areSurvived: () => process.listenerCount('uncaughtException') > 0,
    trace(work, onError) {
      const tracing = tracings.get(onError) ?? { onError, release: monitor(log) }
      tracings.set(onError, tracing)
      return storage.run(tracing, work)
    },
    end(onError) {
      const tracing = tracings.get(onError)
      if (tracing === undefined) return
      tracings.delete(onError)
      tracing.onError = undefined
      tracing.release()
    },
  }
}
