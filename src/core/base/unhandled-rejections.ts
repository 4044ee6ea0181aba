/**
 * Gives the rejections that no code handles to the work that caused them, so that they do not end
 * the process. Where there is no async context, as in browsers, they end nothing anyway.
 */
import { replacePromiseMethods } from './bun-promises.ts'
import { type EmittingProcess, filterRejections } from './rejection-events.ts'

export interface RejectionOwner {
  /** Without it, the owner only marks its async context, and rejections take their usual way. */
  unhandled?(promise: Promise<unknown>, reason: unknown): void
  /** A promise that was reported as unhandled has now got a handler. */
  handled?(promise: Promise<unknown>): void
}

/** Runs a function in the async context that was current when this one was made. */
export type InContext = <T>(work: () => T) => T

interface OwnerStorage {
  run<T>(owner: RejectionOwner, work: () => T): T
  getStore(): RejectionOwner | undefined
}

interface NodeProcess extends EmittingProcess {
  getBuiltinModule?(name: 'async_hooks'): {
    AsyncLocalStorage: new () => OwnerStorage
    AsyncResource: new (type: string) => { runInAsyncScope: InContext }
  }
  listenerCount?(event: string): number
}

const { process } = globalThis as unknown as { process?: NodeProcess }
const hooks = process?.getBuiltinModule?.('async_hooks')
/** Whether code can tell after an `await` which work it belongs to. Browsers cannot. */
export const HAS_ASYNC_CONTEXT: boolean = hooks !== undefined
/** It is created on first use, because it slows every promise of the process on Node.js 22. */
let owners: OwnerStorage | undefined

/** Runs `work`. The unhandled rejections of all that it starts go to `owner`. */
export function runOwningRejections<T>(owner: RejectionOwner | undefined, work: () => T): T {
  if (owner === undefined || process === undefined || hooks === undefined) return work()
  owners ??= intercept(process, new hooks.AsyncLocalStorage())
  return owners.run(owner, work)
}

/** Whether the application has decided for itself what an unhandled rejection means. */
export function hasRejectionListener(): boolean {
  return (process?.listenerCount?.('unhandledRejection') ?? 0) > 0
}

export function currentOwner(): RejectionOwner | undefined {
  return owners?.getStore()
}

export function currentContext(): InContext {
  // `AsyncLocalStorage.snapshot` does the same, but takes several times as long.
  const resource = hooks && new hooks.AsyncResource('mpreg')
  return (work) => (resource ? resource.runInAsyncScope(work) : work())
}

function intercept(target: NodeProcess, storage: OwnerStorage): OwnerStorage {
  const reported = new WeakMap<object, RejectionOwner>()
  if (target.versions?.bun !== undefined)
    replacePromiseMethods(() => storage.getStore()?.unhandled !== undefined)
  filterRejections(target, {
    unhandled(reason, promise) {
      const owner = storage.getStore()
      if (!owner?.unhandled || typeof promise !== 'object' || promise === null) return false
      reported.set(promise, owner)
      owner.unhandled(promise as Promise<unknown>, reason)
      return true
    },
    handled(promise: Promise<unknown>) {
      reported.get(promise)?.handled?.(promise)
      return reported.delete(promise)
    },
  })
  return storage
}
