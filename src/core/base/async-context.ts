/**
 * Chooses the async context in which work runs. Applications keep the user of a request there, so
 * work must never begin in the context of whichever code has happened to set it off.
 */

/** Runs a function in one particular async context. */
export type InContext = <T>(work: () => T) => T

interface Resource {
  runInAsyncScope: InContext
}

interface Storage {
  run<T>(store: unknown, work: () => T): T
  getStore(): unknown
}

interface NodeProcess {
  getBuiltinModule?(name: 'async_hooks'): { AsyncResource: new (type: string) => Resource }
}

const { process } = globalThis as { process?: NodeProcess }
const hooks = process?.getBuiltinModule?.('async_hooks')
/**
 * The private member in which a resource of Node.js keeps its stores. Under
 * `--no-async-context-frame` it has one of the later names, depending on the minor version.
 * async-context.test.ts fails if a name changes.
 */
const STORE_KEY = /^(?:context_frame|kAsyncLocalStorageContext|kResourceStore)$/
const EMPTY = /* @__PURE__ */ emptyContext()
const kept = new Set<Storage>()

/** Returns the context of the calling code. */
export function currentContext(): InContext {
  // `AsyncLocalStorage.snapshot` does the same, but takes several times as long.
  return contextOf(hooks && new hooks.AsyncResource('mpreg'))
}

/**
 * Runs the application's code in a copy of the present context. Otherwise a store that it sets with
 * `enterWith` would reach the next message of the same loop or socket.
 */
export function contained<T>(work: () => T): T {
  return hooks ? new hooks.AsyncResource('mpreg').runInAsyncScope(work) : work()
}

/**
 * Returns a context in which none of the application's storages has a store. Those that were passed
 * to {@link keptInWork} keep their present ones.
 */
export function detachedContext(): InContext {
  const stores = [...kept].map((storage) => [storage, storage.getStore()] as const)
  const enter = (): InContext => {
    const [storage, store] = stores.pop() ?? []
    if (storage === undefined) return currentContext()
    return store === undefined ? enter() : storage.run(store, enter)
  }
  return EMPTY(enter)
}

/** Runs work with no store at all, not even one of MPREG itself. */
export function withoutContext<T>(work: () => T): T {
  return EMPTY(() => contained(work))
}

/** Marks a storage of MPREG itself, which must last as long as its module. */
export function keptInWork<S extends Storage>(storage: S): S {
  kept.add(storage)
  return storage
}

/**
 * No runtime has an API for an empty context, and this module may itself have been loaded by a
 * request. So on Node.js, the stores are removed from a resource. Bun and Deno hide them, and get
 * the context in which MPREG was loaded.
 */
function emptyContext(): InContext {
  const resource = hooks && new hooks.AsyncResource('mpreg')
  for (const key of Object.getOwnPropertySymbols(resource ?? {}))
    if (STORE_KEY.test(key.description ?? '')) Reflect.set(resource as Resource, key, undefined)
  return contextOf(resource)
}

function contextOf(resource: Resource | undefined): InContext {
  return (work) => (resource ? resource.runInAsyncScope(work) : work())
}
