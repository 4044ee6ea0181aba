/**
 * Intercepts the events about unhandled rejections, on each runtime in its own way.
 *
 * A plain listener would be wrong in two ways. Its mere presence would keep all other rejections
 * from ending the process, and the application's own listener, which usually exits, would still be
 * called.
 */

import { silentLog } from '../env/silent-log.ts'
import type { Cancel } from '../env.ts'
import { Patch } from './patch.ts'

/** The wrapper that `once` adds has the application's function as `listener`. */
type Listener = ((...args: unknown[]) => void) & { readonly listener?: Listener }

export interface EmittingProcess {
  readonly versions?: { readonly bun?: string; readonly deno?: string }
  emit(event: string, ...args: unknown[]): boolean
  on(event: string | symbol, listener: Listener): unknown
  once(event: string, listener: Listener): unknown
  rawListeners(event: string): Listener[]
  removeAllListeners(event: string): unknown
}

/** Each method returns true to hide the event from the application and the runtime. */
interface RejectionFilter {
  /** It is called in the async context of the rejected promise. */
  unhandled(reason: unknown, promise: unknown): boolean
  handled(promise: unknown): boolean
}

/** The copies of this package in one process share it. */
interface Routing {
  users: number
  readonly undo: Cancel
}

const ROUTING: unique symbol = Symbol.for('mpreg.routesRejections') as never
const UNHANDLED = 'unhandledRejection'
const HANDLED = 'rejectionHandled'
const METHODS_WITH_EVENT = [
  'addListener',
  'emit',
  'listenerCount',
  'listeners',
  'off',
  'on',
  'once',
  'prependListener',
  'prependOnceListener',
  'rawListeners',
  'removeAllListeners',
  'removeListener',
]

export function filterRejections(
  patch: Patch,
  target: EmittingProcess,
  filter: RejectionFilter,
): void {
  function isHidden(isHandled: boolean, promise: unknown, reason?: unknown): boolean {
    try {
      return (
        !patch.isUndone && (isHandled ? filter.handled(promise) : filter.unhandled(reason, promise))
      )
    } catch (error) {
      patch.failed(error)
      return false
    }
  }
  if (target.versions?.deno !== undefined) return filterGlobalEvents(patch, isHidden)
  const { emit } = target
  function emitUnlessOwned(this: EmittingProcess, event: string, ...args: unknown[]): boolean {
    if (event === UNHANDLED && isHidden(false, args[1], args[0])) return true
    return (event === HANDLED && isHidden(true, args[0])) || emit.call(this, event, ...args)
  }
  patch.replace(target, 'emit', { value: emitUnlessOwned })
}

/** Deno dispatches the events of the web first, and goes on only if they are not cancelled. */
function filterGlobalEvents(
  patch: Patch,
  isHidden: (isHandled: boolean, promise: unknown, reason: unknown) => boolean,
): void {
  function listener(event: Event): void {
    const { promise, reason, type } = Object(event)
    if (!isHidden(type === 'rejectionhandled', promise, reason)) return
    event.preventDefault()
    event.stopImmediatePropagation()
  }
  const scope = globalThis as unknown as EventTarget
  for (const type of ['unhandledrejection', 'rejectionhandled']) {
    scope.addEventListener(type, listener, { capture: true })
    patch.onUndo(() => scope.removeEventListener(type, listener, { capture: true }))
  }
}

/**
 * Bun calls the listeners directly, and not through `process.emit`. They are therefore kept under
 * another name, and the only listener that Bun sees emits the event as Node.js does.
 */
export function routeThroughEmit(patch: Patch, target: EmittingProcess): void {
  const holder = target as { [ROUTING]?: Routing }
  // Another copy of this module may have done it already.
  const routing = holder[ROUTING] ?? { users: 0, undo: beginRouting(target) }
  Object.defineProperty(target, ROUTING, { value: routing, configurable: true })
  routing.users++
  patch.onUndo(() => {
    if (--routing.users === 0 && Reflect.deleteProperty(target, ROUTING)) routing.undo()
  })
}

function beginRouting(target: EmittingProcess): Cancel {
  const routing = new Patch('bun-rejections', silentLog)
  const aliases = new Map<unknown, string>()
  for (const event of [UNHANDLED, HANDLED]) {
    const alias = `mpreg:${event}`
    aliases.set(event, alias)
    moveListeners(target, event, alias)
    target.on(event, (...args) => {
      if (!target.emit(event, ...args) && event === UNHANDLED) throw args[0]
    })
    routing.onUndo(() => {
      target.removeAllListeners(event)
      moveListeners(target, alias, event)
    })
  }
  for (const name of METHODS_WITH_EVENT) {
    const method = Reflect.get(target, name)
    function withAlias(this: unknown, ...args: unknown[]): unknown {
      if (!routing.isUndone && aliases.has(args[0])) args[0] = aliases.get(args[0])
      return Reflect.apply(method, this, args)
    }
    routing.replace(target, name, { value: withAlias })
  }
  return routing.undo
}

function moveListeners(target: EmittingProcess, from: string, to: string): void {
  for (const one of target.rawListeners(from))
    if (one.listener === undefined) target.on(to, one)
    else target.once(to, one.listener)
  target.removeAllListeners(from)
}
