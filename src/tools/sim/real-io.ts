/**
 * Detects when simulated code performs real I/O: files, sockets, real timers, or the thread pool
 * that crypto and zlib use.
 *
 * The operating system, not the virtual clock, decides when such work completes, so a run that
 * includes it is not reproducible. Async hooks report each such request when it is made, and the
 * async context identifies the host whose step made it. For promises, it is enough to know whether
 * a step used any. A step that used none has no continuations, so the next step can run
 * immediately.
 */

import { AsyncLocalStorage, createHook } from 'node:async_hooks'
// Deno has no named export for the promise hooks.
import v8 from 'node:v8'
import { keptInWork } from '../../core/base/index.ts'
import { runtimeHas } from '../../core/platform/runtime.ts'

/** The host that owns the running step, including all of that step's promise continuations. */
export interface StepOwner {
  realIo(resource: string): void
}

const running = keptInWork(new AsyncLocalStorage<StepOwner>())

/**
 * Runs one step of a host. Everything that the step starts, including its continuations, is
 * attributed to that host.
 */
export function runStep(owner: StepOwner, step: () => void): void {
  running.run(owner, step)
}

/**
 * The async_hooks resource types that are allowed, because they belong to the simulation itself,
 * are only bookkeeping, or complete synchronously.
 */
const HARMLESS = new Set([
  'PROMISE',
  'Immediate',
  'TickObject',
  'Microtask',
  'AsyncLocalStorage',
  'mpreg',
  'bound-anonymous-fn',
  'DERIVEBITSREQUEST',
  'RANDOMBYTESJOB',
  'SIGNREQUEST',
  // Writes to a pipe that was already open, such as console output or messages to the parent
  // process. Code that uses a new socket is still detected when it opens the socket.
  'WRITEWRAP',
])

let watchers = 0
let stopPromiseHooks: ReturnType<typeof v8.promiseHooks.createHook> | undefined
/**
 * True if an async resource or promise was created or settled, so a continuation may still be
 * pending.
 */
let hasAsyncActivity = true
const markAsyncActivity = () => {
  hasAsyncActivity = true
}
const hook = createHook({
  trackPromises: false,
  init(_id, type) {
    hasAsyncActivity = true
    const owner = running.getStore()
    if (owner !== undefined && !HARMLESS.has(type)) owner.realIo(type)
  },
})

/**
 * Starts detecting real I/O. Call the returned function to stop. On a runtime with incomplete hooks
 * nothing is detected, and every step waits for its possible continuations.
 */
export function watchRealIo(): () => void {
  if (!runtimeHas('asyncHooks')) return () => {}
  if (watchers++ === 0) {
    hook.enable()
    stopPromiseHooks = v8.promiseHooks.createHook({
      init: markAsyncActivity,
      settled: markAsyncActivity,
    })
  }
  let watching = true
  return () => {
    if (!watching) return
    watching = false
    if (--watchers > 0) return
    hook.disable()
    stopPromiseHooks?.()
  }
}

/**
 * Runs a step and returns true if it left no continuations pending. This can only be known while
 * the hooks are active, so it returns false when they are not.
 */
export function ranDry(step: () => void): boolean {
  hasAsyncActivity = watchers === 0
  step()
  return !hasAsyncActivity
}
