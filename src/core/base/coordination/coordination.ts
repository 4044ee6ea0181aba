/**
 * Locks, leader election and shared values, built on a service that stores them. The API is the
 * same for an application that embeds a node and for a client of a node.
 */
import { type ClaimRecorder, claimsOf } from '../call-graph/claims.ts'
import { currentScope } from '../call-graph/work-scope.ts'
import type { Env } from '../env.ts'
import { backOff, isTransientError, unlessAborted } from '../time/retry.ts'
import {
  awaitRelease,
  type HeldLease,
  holdLease,
  isNodeStopped,
  type LeaseOptions,
  type LeaseService,
} from './held-lease.ts'

export interface SharedValue<T = unknown> {
  readonly key: string
  readonly value: T
  /**
   * The revision at which this key last changed. The revision counter increases with every change
   * to any key.
   */
  readonly revision: number
}

export interface SharedChange<T = unknown> extends Omit<SharedValue<T>, 'value'> {
  /** The new value, or null if the key was deleted. */
  readonly value: T | null
}

interface SharedWrite {
  /** The new values, by key. */
  readonly set?: Readonly<Record<string, unknown>> | undefined
  readonly delete?: readonly string[] | undefined
  /**
   * The revision that each key must have for the write to succeed. It may also name keys that the
   * write does not change. A revision of 0 means that the key must not exist.
   */
  readonly expected?: Readonly<Record<string, number>> | undefined
}

export interface WatchOptions {
  /** Reports the changes after this revision. By default, only changes from now on are reported. */
  readonly after?: number | undefined
  /**
   * If true, the existing values are reported first, as if each had just changed. Do not combine
   * this with `after`.
   */
  readonly current?: boolean | undefined
  readonly signal?: AbortSignal | undefined
}

export interface Leader {
  /**
   * Resolves when the task has finished on its own, or when it has returned after a call to `stop`.
   * Rejects if the task throws, or if the request for leadership fails permanently. It keeps
   * waiting while no node answers or the Raft members have no majority.
   */
  readonly ended: Promise<void>
  /**
   * Gives up leadership so that another application can lead. Aborts the task's signal, waits for
   * the task to return, and then releases the lock.
   */
  stop(): Promise<void>
}

export interface Coordination {
  /**
   * Resolves when this application holds the lock. Pass the lease's `token` to the resource that
   * the lock protects, and stop working when the lease's `signal` aborts. Rejects with
   * LockTimeoutError after `timeoutMs`.
   */
  lock(name: string, options?: LeaseOptions): Promise<HeldLease>
  /**
   * Runs a task in only one of the applications that call `lead` with this name. If that
   * application exits or is disconnected, another one takes over. An application releases its
   * leadership only after its task has returned.
   */
  lead(
    name: string,
    task: (lease: HeldLease) => Promise<void> | void,
    options?: Omit<LeaseOptions, 'holders' | 'timeoutMs'>,
  ): Leader
  /** Returns the latest value of the key, or undefined if the key does not exist. */
  get<T = unknown>(key: string): Promise<SharedValue<T> | undefined>
  /** Returns the values of all keys that begin with `prefix`, sorted by key. */
  list<T = unknown>(prefix?: string): Promise<readonly SharedValue<T>[]>
  /**
   * Sets the value of a key.
   * @param revision The revision that the key must have. 0 means that the key must not exist.
   * @param by The person who makes the change, for the audit log. Without it, the change counts as
   *   made by an application and is not logged.
   * @returns The new revision, or undefined if the key had a different revision and nothing
   *   changed.
   */
  set(key: string, value: unknown, revision?: number, by?: string): Promise<number | undefined>
  delete(key: string, revision?: number, by?: string): Promise<number | undefined>
  /**
   * Applies all changes atomically.
   * @returns The new revision of all changed keys, or undefined if a key did not have its expected
   *   revision and nothing changed.
   */
  write(change: SharedWrite): Promise<number | undefined>
  /**
   * Yields every change to keys that begin with `prefix`, in order. No change is missed, even if a
   * node restarts or the connection is temporarily lost.
   */
  watch<T = unknown>(prefix: string, options?: WatchOptions): AsyncIterableIterator<SharedChange<T>>
}

export interface SharedPage {
  readonly values: readonly SharedValue[]
  readonly revision: number
  /** The cursor for the next page, or null if this is the last page. */
  readonly next: string | null
}

export interface CoordinationService {
  leases(lock: string): LeaseService
  get(key: string): Promise<SharedValue | undefined>
  /**
   * Returns one page of the values whose keys begin with `prefix`.
   * @param after The `next` cursor of the previous page, or an empty string for the first page.
   */
  list(prefix: string, after: string): Promise<SharedPage>
  /**
   * @param value The new value, or undefined to delete the key.
   * @returns The new revision, or undefined if the key did not have the given revision.
   */
  write(
    key: string,
    value: unknown,
    revision: number | undefined,
    by: string | undefined,
  ): Promise<number | undefined>
  writeAll(
    change: { readonly [Part in keyof SharedWrite]-?: NonNullable<SharedWrite[Part]> },
  ): Promise<number | undefined>
  /**
   * @param isPatient If true, the call is a long poll: it waits for a limited time until there are
   *   changes.
   */
  changes(
    prefix: string,
    after: number,
    isPatient: boolean,
  ): Promise<{ readonly changes: readonly SharedChange[]; readonly revision: number }>
}

export function createCoordination(
  env: Pick<Env, 'clock' | 'random' | 'timers'>,
  service: CoordinationService,
): Coordination {
  const lock: Coordination['lock'] = (name, options) =>
    holdLease(env, service.leases(name), name, options)

  return {
    // A wait for leadership is meant to last, so it is no claim.
    lock: (name, options) => claimed(claimsOf(env), name, () => lock(name, options)),
    lead(name, task, given) {
      const options = { ...given }
      const stop = new AbortController()
      const ended = leadUntil(
        env,
        stop.signal,
        (signal) => lock(name, { ...options, signal }),
        task,
      )
      // Prevents an unhandled rejection from crashing an application that never awaits `ended`.
      ended.catch(() => {})
      return {
        ended,
        async stop() {
          stop.abort()
          await ended
        },
      }
    },
    get: async <T>(key: string) => (await service.get(key)) as SharedValue<T> | undefined,
    list: async <T>(prefix = '') =>
      (await listAll(service, prefix)).values as readonly SharedValue<T>[],
    // An undefined value is stored as null, as in JSON. Passing it on unchanged would delete the
    // key.
    set: (key, value, revision, by) => service.write(key, value ?? null, revision, by),
    delete: (key, revision, by) => service.write(key, undefined, revision, by),
    write: ({ delete: deleted = [], expected = {}, set = {} }) =>
      service.writeAll({ set, delete: deleted, expected }),
    watch: <T>(prefix: string, options: WatchOptions = {}) =>
      watchChanges<T>(env, service, prefix, options),
  }
}

/** Records which route, function or handler waits for a lock, and then holds it. */
function claimed(
  claims: ClaimRecorder | undefined,
  name: string,
  acquire: () => Promise<HeldLease>,
): Promise<HeldLease> {
  const scope = claims && currentScope()
  if (claims === undefined || scope === undefined) return acquire()
  const lock = { kind: 'lock', name, id: '' } as const
  const endWait = claims.begin(scope, 'wait', lock)
  const held = async (): Promise<HeldLease> => {
    const lease = await acquire()
    const endHold = lease.signal.aborted ? undefined : claims.begin(scope, 'hold', lock)
    // The signal also aborts when the lock is released.
    if (endHold) lease.signal.addEventListener('abort', endHold, { once: true })
    return lease
  }
  return held().finally(endWait)
}

async function* watchChanges<T>(
  env: Pick<Env, 'random' | 'timers'>,
  service: CoordinationService,
  prefix: string,
  { after, current = false, signal }: WatchOptions,
): AsyncIterableIterator<SharedChange<T>> {
  const present = after === undefined ? await listAll(service, prefix) : undefined
  if (current && present !== undefined) yield* present.values as readonly SharedValue<T>[]
  let known = present?.revision ?? (after as number)
  const isEnded = (): boolean => signal?.aborted === true
  while (!isEnded()) {
    const news = await nextChanges(env, service, prefix, known, signal)
    if (news === undefined) return
    known = news.revision
    for (const change of news.changes) {
      if (isEnded()) return
      yield change as SharedChange<T>
    }
  }
}

/**
 * Long-polls for the next changes, and retries while no node answers. Returns undefined if the
 * signal has aborted or the node has stopped.
 */
async function nextChanges(
  env: Pick<Env, 'random' | 'timers'>,
  service: CoordinationService,
  prefix: string,
  known: number,
  signal: AbortSignal | undefined,
): Promise<Awaited<ReturnType<CoordinationService['changes']>> | undefined> {
  for (let failures = 1; ; failures++) {
    try {
      return await unlessAborted(service.changes(prefix, known, true), signal)
    } catch (error) {
      if (signal?.aborted === true || isNodeStopped(error)) return undefined
      if (!isTransientError(error, true)) throw error
      await backOff(env, failures, signal).catch(() => {})
    }
  }
}

/**
 * Reads all pages into one list. Changes made while the pages were being read are applied to the
 * list, so the result is the state at `revision`.
 */
async function listAll(
  service: CoordinationService,
  prefix: string,
): Promise<Omit<SharedPage, 'next'>> {
  let page = await service.list(prefix, '')
  if (page.next === null) return page
  const found = new Map(page.values.map((value) => [value.key, value]))
  let { revision } = page
  while (page.next !== null) {
    page = await service.list(prefix, page.next)
    for (const value of page.values) found.set(value.key, value)
    while (revision < page.revision) {
      const news = await service.changes(prefix, revision, false)
      for (const change of news.changes) {
        // A null value can mean a deletion or a stored null, so read the key to find out which.
        const present = change.value === null ? await service.get(change.key) : change
        if (present === undefined) found.delete(change.key)
        else found.set(change.key, present)
      }
      revision = news.revision
    }
  }
  return { values: [...found.values()].sort((a, b) => (a.key < b.key ? -1 : 1)), revision }
}

async function leadUntil(
  env: Pick<Env, 'random' | 'timers'>,
  stopped: AbortSignal,
  lock: (signal: AbortSignal) => Promise<HeldLease>,
  task: (lease: HeldLease) => Promise<void> | void,
): Promise<void> {
  let hasLed = false
  for (;;) {
    const lease = await nextLease(env, stopped, lock, hasLed)
    if (lease === undefined) return
    hasLed = true
    const signal = AbortSignal.any([lease.signal, stopped])
    try {
      await task({ ...lease, signal })
      if (!lease.signal.aborted || stopped.aborted) return
    } catch (error) {
      // A task may respond to its aborted signal by throwing. That does not count as a failure.
      if (!signal.aborted) throw error
      if (stopped.aborted) return
    } finally {
      // The lock is released only after the task has returned, so that two applications never run
      // the task at the same time.
      const released = lease.release()
      await (stopped.aborted ? awaitRelease(env, released) : released.catch(() => {}))
    }
  }
}

/**
 * Waits for leadership, and retries while the Raft members have no majority. Returns undefined if
 * the signal has aborted or the node has stopped.
 */
async function nextLease(
  env: Pick<Env, 'random' | 'timers'>,
  stopped: AbortSignal,
  lock: (signal: AbortSignal) => Promise<HeldLease>,
  hasLed: boolean,
): Promise<HeldLease | undefined> {
  for (let failures = 1; ; failures++) {
    try {
      return await lock(stopped)
    } catch (error) {
      if (stopped.aborted || isNodeStopped(error)) return undefined
      const hasNoMajority = (error as { readonly code?: unknown }).code === 'no_majority'
      if (!hasNoMajority && !isTransientError(error, hasLed)) throw error
      await backOff(env, failures, stopped).catch(() => {})
    }
  }
}
