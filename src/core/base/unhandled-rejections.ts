/**
 * Gives the rejections that no code handles to the work that caused them, so that they do not end
 * the process. Where there is no async context, as in browsers, they end nothing anyway.
 */
import type { Cancel, LogScope } from './env.ts'
import { replaceThen } from './patches/bun-promises.ts'
import { applyPatch, type Patch, sharedPatch } from './patches/patch.ts'
import { replaceRaces } from './patches/promise-races.ts'
import {
  type EmittingProcess,
  filterRejections,
  routeThroughEmit,
} from './patches/rejection-events.ts'

/**
 * What an async context knows of its work. A timer may keep it for ever, so it must let go of its
 * owner when the work ends.
 */
export interface WorkLink {
  readonly owner: object | undefined
  /** Whether the work must be able to tell the losers of its races. See promise-races.ts. */
  readonly followsRaces?: boolean
  /** Returns true to hide the rejection from the application and the runtime. */
  unhandled?(promise: Promise<unknown>, reason: unknown): boolean
  /** A promise that was hidden has now got a handler. */
  handled?(promise: Promise<unknown>): void
}

interface LinkStorage {
  run<T>(link: WorkLink, work: () => T): T
  getStore(): WorkLink | undefined
}

interface NodeProcess extends EmittingProcess {
  getBuiltinModule?(name: 'async_hooks'): { AsyncLocalStorage: new () => LinkStorage }
  listenerCount?(event: string): number
}

const { process } = globalThis as unknown as { process?: NodeProcess }
const hooks = process?.getBuiltinModule?.('async_hooks')
/** Whether code can tell after an `await` which work it belongs to. Browsers cannot. */
export const HAS_ASYNC_CONTEXT: boolean = hooks !== undefined
const links = hooks && /* @__PURE__ */ new hooks.AsyncLocalStorage()

/** Runs `work`, and gives the link to all that it starts. */
export function runLinked<T>(link: WorkLink, work: () => T): T {
  return links ? links.run(link, work) : work()
}

/** Until the returned function is called, links hear of the unhandled rejections of their work. */
export const interceptRejections: (log: LogScope) => Cancel = /* @__PURE__ */ sharedPatch(
  'rejections',
  intercept,
)

/** Whether the application has decided for itself what an unhandled rejection means. */
export function hasRejectionListener(): boolean {
  return (process?.listenerCount?.('unhandledRejection') ?? 0) > 0
}

export function currentOwner(): object | undefined {
  return links?.getStore()?.owner
}

function intercept(patch: Patch, log: LogScope): void {
  if (process === undefined || hooks === undefined) return
  const hidden = new WeakMap<object, WorkLink>()
  const adaptBun = (inner: Patch): void => {
    replaceThen(inner, () => links?.getStore()?.unhandled !== undefined)
    routeThroughEmit(inner, process)
  }
  if (process.versions?.bun !== undefined) patch.onUndo(applyPatch('bun-rejections', log, adaptBun))
  const followsRaces = (): boolean => links?.getStore()?.followsRaces === true
  patch.onUndo(applyPatch('races', log, (inner) => replaceRaces(inner, followsRaces)))
  filterRejections(patch, process, {
    unhandled(reason, promise) {
      const link = links?.getStore()
      if (typeof promise !== 'object' || promise === null) return false
      if (link?.unhandled?.(promise as Promise<unknown>, reason) !== true) return false
      hidden.set(promise, link)
      return true
    },
    handled(promise: Promise<unknown>) {
      hidden.get(promise)?.handled?.(promise)
      return hidden.delete(promise)
    },
  })
}
