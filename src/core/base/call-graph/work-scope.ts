/**
 * Knows which function or handler is running, so that the calls, sends and publications that it
 * makes can be linked to it.
 *
 * Until the function first awaits, a variable is enough. After that it takes `AsyncLocalStorage`,
 * which is skipped for functions that have never returned a promise.
 *
 * The state belongs to the process, because a function may use any client or node in it. Browsers
 * have no such storage, and measure no work.
 */
import type { TraceSpan } from '../env/tracer.ts'
import type { Cancel } from '../env.ts'
import { isThenable } from '../thenable.ts'
import { claimsOf } from './claims.ts'
import type { NestedWork } from './nested-work.ts'

/** A function or a handler, and what its earlier runs have shown. */
export class WorkSite {
  /** The `caller` label of nested work, such as `call:checkout`. */
  readonly label: string
  /** The environment of the node or client that runs it. It tells the nodes of a process apart. */
  readonly env: object | undefined
  /** Whether a run has returned a promise. It is undefined before the first run. */
  isAsync: boolean | undefined

  constructor(label: string, env?: object) {
    this.env = env
    this.label = label
  }

  /** Tells the node that a run waits for a job, or else for the call with this name and id. */
  beginWait(scope: WorkScope, name: string, id?: string, job?: AwaitedJob): Cancel | undefined {
    const claims = claimsOf(this.env)
    if (job) return claims?.begin(scope, 'wait', { kind: 'job', name: job.queue, id: job.id })
    return id ? claims?.begin(scope, 'wait', { kind: 'call', name, id }) : undefined
  }
}

export interface AwaitedJob {
  readonly queue: string
  readonly id: string
}

/** One run of a function or handler. */
export interface WorkScope {
  /** The id of the request or message, under which its trace is found. */
  readonly requestId?: string | undefined
  /** The trace to which the run belongs. trace-ids.ts explains the key. */
  readonly traceKey?: string | undefined
  /** How many messages in a row have led to the one that is handled. See trace-chains.ts. */
  readonly traceDepth?: number | undefined
  /** The `traceparent` of a served request, if MPREG has added it at the caller. */
  readonly addedTraceparent?: string | undefined
  /** Set if the client of a served request has said that its trace is not sampled. */
  readonly isUnsampled?: boolean
  /** The message, job or run of a workflow that is being handled. */
  readonly job?: AwaitedJob | undefined
  /** It is set while the run is open. Timers that outlive the run are not linked to it. */
  site: WorkSite | undefined
  /** Created when the run first starts other work. */
  nested: NestedWork | undefined
  /** What the application has said about the run with `setAttribute`. */
  attributes?: Map<string, string | number | boolean> | undefined
  /** Whether the storage follows the run. Only this file writes it. */
  isFollowed: boolean
  /** Monotonic milliseconds. */
  readonly startedMs: number
  /** Only this file uses it. */
  cell?: ScopeCell | undefined
  /** The run that this one is a part of. The nested work counts for both. */
  readonly outer?: WorkScope
  readonly span?: TraceSpan | undefined
  now(): number
}

/** What the storage holds. A timer may keep it for ever, so it is emptied when its run ends. */
class ScopeCell {
  /** It is private, because applications may serialise a call, which refers to its cell. */
  #scope: WorkScope | undefined

  constructor(scope: WorkScope) {
    this.#scope = scope
  }

  get scope(): WorkScope | undefined {
    return this.#scope
  }

  empty(): void {
    this.#scope = undefined
  }
}

interface ScopeStorage {
  run<T>(cell: ScopeCell | undefined, work: () => T): T
  enterWith(cell: ScopeCell): void
  getStore(): ScopeCell | undefined
}

interface NodeProcess {
  getBuiltinModule?(name: 'async_hooks'): { AsyncLocalStorage: new () => ScopeStorage }
}

function createStorage(): ScopeStorage | undefined {
  const hooks = (globalThis as { process?: NodeProcess }).process?.getBuiltinModule?.('async_hooks')
  return hooks && new hooks.AsyncLocalStorage()
}

/**
 * The first scope creates it. A bundler can then drop all uses of scopes from a page without any.
 */
let storage: ScopeStorage | undefined
/** The scope whose function is on the stack now. */
let running: WorkScope | undefined

/** Runs a function in its scope. Call {@link closeScope} when the function has ended. */
export function runInScope<T>(scope: WorkScope, site: WorkSite, work: () => T): T {
  const outer = running
  scope.site = site
  running = scope
  try {
    const result = site.isAsync === false ? work() : follow(scope, work)
    if (site.isAsync !== true) site.isAsync = isThenable(result)
    return result
  } finally {
    running = outer
  }
}

/**
 * Makes an open scope that of the rest of the present callback, and of all that it starts. This is
 * for work whose function cannot be wrapped. Call {@link closeScope} when the work has ended.
 */
export function enterScope(scope: WorkScope): void {
  scope.isFollowed = true
  storage ??= createStorage()
  storage?.enterWith(cellOf(scope))
}

export function closeScope(scope: WorkScope, hasSucceeded = false): void {
  scope.nested?.attempts?.close(scope)
  if (hasSucceeded && scope.nested?.failures !== undefined)
    for (const failure of scope.nested.failures.splice(0)) failure.tolerated()
  scope.site = undefined
  scope.cell?.empty()
  scope.cell = undefined
  scope.isFollowed = false
}

/** Returns the open scope that the present code runs in, if there is one. */
export function currentScope(): WorkScope | undefined {
  const scope = running ?? storage?.getStore()?.scope
  return scope?.site && scope
}

/** Runs code that is not part of the present scope, although that scope has set it off. */
export function outsideScopes<T>(work: () => T): T {
  const outer = running
  running = undefined
  try {
    return storage?.getStore() === undefined ? work() : storage.run(undefined, work)
  } finally {
    running = outer
  }
}

/** Runs a callback in the scope that passed it to a library, wherever the library calls it. */
export function resumeScope<T>(scope: WorkScope | undefined, work: () => T): T {
  if (scope === undefined) return outsideScopes(work)
  const outer = running
  running = scope
  try {
    // After an await, the callback would otherwise continue in the scope that the library is in.
    if (storage === undefined || storage.getStore()?.scope === scope) return work()
    return storage.run(scope.site && cellOf(scope), work)
  } finally {
    running = outer
  }
}

function follow<T>(scope: WorkScope, work: () => T): T {
  storage ??= createStorage()
  if (storage === undefined) return work()
  scope.isFollowed = true
  return storage.run(cellOf(scope), work)
}

function cellOf(scope: WorkScope): ScopeCell {
  scope.cell ??= new ScopeCell(scope)
  return scope.cell
}
