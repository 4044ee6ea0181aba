/**
 * Locks, leaders and shared values over a service that keeps them: the same for a program beside a
 * node and for a client of one.
 */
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
  /** Of its last change. It rises with every change of any key. */
  readonly revision: number
}

export interface SharedChange<T = unknown> extends Omit<SharedValue<T>, 'value'> {
  /** Null: deleted. */
  readonly value: T | null
}

interface SharedWrite {
  /** New values by key. */
  readonly set?: Readonly<Record<string, unknown>> | undefined
  readonly delete?: readonly string[] | undefined
  /** Revisions that keys must have, changed or not; 0: the key must not exist. */
  readonly expected?: Readonly<Record<string, number>> | undefined
}

export interface WatchOptions {
  /** Changes after this revision; default: from now on. */
  readonly after?: number | undefined
  /** First the values that are there, as if each had just changed. Not with `after`. */
  readonly current?: boolean | undefined
  readonly signal?: AbortSignal | undefined
}

export interface Leader {
  /**
   * Resolves when the task has ended by itself, or `stop` was called and the task has returned.
   * Rejects with what the task throws, and when asking for the lead can not succeed. While no node
   * answers, or the members have no majority, it waits.
   */
  readonly ended: Promise<void>
  /** Lets somebody else lead: aborts the signal, waits for the task, and gives the lead back. */
  stop(): Promise<void>
}

export interface Coordination {
  /**
   * Resolves when this program holds the lock; pass on its `token` to what the lock protects, and
   * stop when its `signal` aborts. Rejects with LockTimeoutError after `timeoutMs`.
   */
  lock(name: string, options?: LeaseOptions): Promise<HeldLease>
  /**
   * Runs a task on one of all programs that ask for it. If that one ends or is cut off, another one
   * begins, once the task here has returned.
   */
  lead(
    name: string,
    task: (lease: HeldLease) => Promise<void> | void,
    options?: Omit<LeaseOptions, 'holders' | 'timeoutMs'>,
  ): Leader
  /** The latest value; undefined: there is none. */
  get<T = unknown>(key: string): Promise<SharedValue<T> | undefined>
  /** All keys that begin with `prefix`, in order. */
  list<T = unknown>(prefix?: string): Promise<readonly SharedValue<T>[]>
  /**
   * @param revision that the key must have; 0: it must not exist
   * @param by the person who changes it, for the record of who changed what; default: a program,
   *   whose changes are not recorded
   * @returns the new revision; undefined: the key had another one, and nothing changed
   */
  set(key: string, value: unknown, revision?: number, by?: string): Promise<number | undefined>
  delete(key: string, revision?: number, by?: string): Promise<number | undefined>
  /**
   * Makes all changes at once, or none.
   * @returns the new revision of them all; undefined: a key had another revision than expected, and
   *   nothing changed
   */
  write(change: SharedWrite): Promise<number | undefined>
  /**
   * Changes of keys that begin with `prefix`, in order, none left out, also while a node restarts
   * or the connection is away.
   */
  watch<T = unknown>(prefix: string, options?: WatchOptions): AsyncIterableIterator<SharedChange<T>>
}

export interface SharedPage {
  readonly values: readonly SharedValue[]
  readonly revision: number
  /** Null: this is the last page. */
  readonly next: string | null
}

export interface CoordinationService {
  leases(lock: string): LeaseService
  get(key: string): Promise<SharedValue | undefined>
  /**
   * A page.
   * @param after `next` of the page before; empty: the first one
   */
  list(prefix: string, after: string): Promise<SharedPage>
  /**
   * @param value undefined: delete.
   * @returns the new revision; undefined: the key had another one than given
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
  /** @param isPatient waits for a while until there are some */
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
    lock,
    lead(name, task, options) {
      const stop = new AbortController()
      const ended = leadUntil(
        env,
        stop.signal,
        (signal) => lock(name, { ...options, signal }),
        task,
      )
      // Whoever does not look at it must not crash the program.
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
    // As in any JSON, undefined is null. It must not delete the key.
    set: (key, value, revision, by) => service.write(key, value ?? null, revision, by),
    delete: (key, revision, by) => service.write(key, undefined, revision, by),
    write: ({ delete: deleted = [], expected = {}, set = {} }) =>
      service.writeAll({ set, delete: deleted, expected }),
    watch: <T>(prefix: string, options: WatchOptions = {}) =>
      watchChanges<T>(env, service, prefix, options),
  }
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
 * Waits for news until there are some, also while no node answers. Undefined: the signal has
 * aborted, or the node has stopped.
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
 * All pages as one list: what has changed while they were read is brought in, so it is the state at
 * `revision`.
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
        // Null is a value, too.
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
      // A task may end by throwing what its signal says.
      if (!signal.aborted) throw error
      if (stopped.aborted) return
    } finally {
      // Only now: two programs never do the same.
      const released = lease.release()
      await (stopped.aborted ? awaitRelease(env, released) : released.catch(() => {}))
    }
  }
}

/**
 * Waits for the lead, also while the members have no majority. Undefined: the signal has aborted,
 * or the node has stopped.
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
