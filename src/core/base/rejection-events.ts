/**
 * Intercepts the events about unhandled rejections, on each runtime in its own way.
 *
 * A plain listener would be wrong in two ways. Its mere presence would keep all other rejections
 * from ending the process, and the application's own listener, which usually exits, would still be
 * called.
 */

type Listener = (...args: unknown[]) => void

export interface EmittingProcess {
  readonly versions?: { readonly bun?: string; readonly deno?: string }
  emit(event: string, ...args: unknown[]): boolean
  on(event: string | symbol, listener: Listener): unknown
  rawListeners(event: string): Listener[]
  removeAllListeners(event: string): unknown
}

/** Each method returns true to hide the event from the application and the runtime. */
interface RejectionFilter {
  /** It is called in the async context of the rejected promise. */
  unhandled(reason: unknown, promise: unknown): boolean
  handled(promise: unknown): boolean
}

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

export function filterRejections(target: EmittingProcess, filter: RejectionFilter): void {
  if (target.versions?.deno !== undefined) return filterGlobalEvents(filter)
  if (target.versions?.bun !== undefined) routeThroughEmit(target)
  const { emit } = target
  function emitUnlessOwned(this: EmittingProcess, event: string, ...args: unknown[]): boolean {
    if (event === UNHANDLED && filter.unhandled(args[0], args[1])) return true
    return (event === HANDLED && filter.handled(args[0])) || emit.call(this, event, ...args)
  }
  target.emit = emitUnlessOwned
}

/** Deno dispatches the events of the web first, and goes on only if they are not cancelled. */
function filterGlobalEvents(filter: RejectionFilter): void {
  function listener(event: Event): void {
    const { promise, reason, type } = Object(event)
    if (
      !(type === 'rejectionhandled' ? filter.handled(promise) : filter.unhandled(reason, promise))
    )
      return
    event.preventDefault()
    event.stopImmediatePropagation()
  }
  const scope = globalThis as unknown as EventTarget
  for (const type of ['unhandledrejection', 'rejectionhandled'])
    scope.addEventListener(type, listener, { capture: true })
}

/**
 * Bun calls the listeners directly, and not through `process.emit`. They are therefore kept under
 * another name, and the only listener that Bun sees emits the event as Node.js does.
 */
function routeThroughEmit(target: EmittingProcess): void {
  const mark = Symbol.for('mpreg.routesRejections')
  // Another copy of this module may have done it already.
  if (mark in target) return
  Object.defineProperty(target, mark, { value: true })
  const aliases = new Map<unknown, string>()
  for (const event of [UNHANDLED, HANDLED]) {
    const alias = `mpreg:${event}`
    aliases.set(event, alias)
    for (const listener of target.rawListeners(event)) target.on(alias, listener)
    target.removeAllListeners(event)
    target.on(event, (...args) => {
      if (!target.emit(event, ...args) && event === UNHANDLED) throw args[0]
    })
  }
  for (const name of METHODS_WITH_EVENT) {
    const method = Reflect.get(target, name)
    Reflect.set(target, name, function withAlias(this: unknown, ...args: unknown[]) {
      if (aliases.has(args[0])) args[0] = aliases.get(args[0])
      return Reflect.apply(method, this, args)
    })
  }
}
