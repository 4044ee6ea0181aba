/**
 * Stores the definitions of a node's queues: their options, topic routes and schedules. All calls
 * block the process until the change is stored, and throw `StorageError` if that fails.
 */

import type { LogScope } from '../../../core/base/index.ts'
import { type KeyValueStore, readIntact } from '../../../core/storage/index.ts'
import type { LocalQueueStorage, StoredQueue } from '../../storage/index.ts'
import type { QueueConfig, QueueMessageGuarantee, RouteShare } from '../../wire/index.ts'
import { JOBS } from '../engines/local/jobs/job-records.ts'
import { FIRST_CONFIG, lastRepeatKeys, PAUSED } from '../engines/local/storage/message-store.ts'
import { storedLimits } from '../front/count-limits.ts'
import type { StoredSchedule } from './schedules.ts'
import { afterSentTicks } from './sent-ticks.ts'
import type { TopicRoute } from './topic-routes.ts'

/** The storage namespace for topic routes, keyed by queue name. */
const ROUTES = 'queue.routes'
/** The storage namespace for the sharing options of shared routes, keyed by queue name. */
const SHARES = 'queue.shared_routes'
/** The storage namespace for schedules, keyed by queue name. */
const SCHEDULES = 'queue.schedules'
/**
 * A file may list the queues that require encryption in this namespace, and lack that option in
 * their definitions. A name is removed when its definition is written.
 */
const ENCRYPTION_REQUIRED = 'queue.encryption_required'
/** The namespaces whose keys are names of queues. */
const OF_QUEUE = [ROUTES, SHARES, SCHEDULES, PAUSED, FIRST_CONFIG, ENCRYPTION_REQUIRED]

/** The topic routes and schedules that feed a queue. */
export interface QueueSources {
  readonly routes: readonly TopicRoute[]
  readonly schedules: readonly StoredSchedule[]
}

export class QueueDefinitions {
  readonly #store: LocalQueueStorage['now']
  readonly #log: LogScope
  readonly #encryptionRequired: Set<string>

  constructor(store: LocalQueueStorage['now'], log: LogScope) {
    this.#store = store
    this.#log = log
    this.#encryptionRequired = new Set(
      store.keys.list(ENCRYPTION_REQUIRED, '', 0).map(({ key }) => key),
    )
  }

  add(name: string, config: QueueConfig): void {
    this.#store.together(({ keys, queues }) => {
      queues.define(name, JSON.stringify({ ...config, ...storedLimits(name, config) }))
      if (this.#encryptionRequired.has(name)) keys.remove(ENCRYPTION_REQUIRED, name)
    })
    this.#encryptionRequired.delete(name)
  }

  /** Removes a queue with its messages and jobs. */
  remove(name: string): void {
    const jobs = this.#store.keys.list(JOBS, `${name}\n`, 0)
    this.#store.together(({ keys, queues }) => {
      queues.drop(name)
      for (const { key } of jobs) keys.remove(JOBS, key)
      for (const namespace of OF_QUEUE) keys.remove(namespace, name)
    })
    this.#encryptionRequired.delete(name)
  }

  /** Returns the options as they are stored, possibly by another release. */
  optionsOf({ config, name }: StoredQueue): Readonly<Record<string, unknown>> {
    return {
      ...(this.#encryptionRequired.has(name) && { require_encryption: true }),
      ...this.#parsed<Record<string, unknown>>(`the options of queue ${name}`, config),
    }
  }

  routesOf(name: string): QueueSources['routes'] {
    const stored = this.#read<Record<string, RouteShare>>(SHARES, name, 'the shared topics of')
    const shares = new Map(Object.entries(stored ?? {}))
    const guarantees = this.#read<Record<string, QueueMessageGuarantee>>(
      ROUTES,
      name,
      'the topics of',
    )
    return Object.entries(guarantees ?? {}).map(([pattern, guarantee]) => ({
      pattern,
      guarantee,
      share: shares.get(pattern),
    }))
  }

  setRoutes(name: string, routes: readonly TopicRoute[]): void {
    const guarantees = routes.map(({ guarantee, pattern }) => [pattern, guarantee])
    const shares = routes.flatMap(({ pattern, share }) => (share ? [[pattern, share]] : []))
    this.#store.together(({ keys }) => {
      write(keys, ROUTES, name, routes.length > 0 && Object.fromEntries(guarantees))
      write(keys, SHARES, name, shares.length > 0 && Object.fromEntries(shares))
    })
  }

  schedulesOf(name: string): readonly StoredSchedule[] {
    return this.#read(SCHEDULES, name, 'the schedules of') ?? []
  }

  /** Completes the ticks that the node's end has interrupted. Call it before opening the queue. */
  completeTicks(name: string): void {
    const stored = this.schedulesOf(name)
    if (stored.length === 0) return
    const schedules = afterSentTicks(name, stored, lastRepeatKeys(this.#store.queues, name))
    if (schedules !== stored) this.setSchedules(name, schedules)
  }

  setSchedules(name: string, schedules: readonly StoredSchedule[]): void {
    write(this.#store.keys, SCHEDULES, name, schedules.length > 0 && schedules)
  }

  #read<T>(namespace: string, name: string, what: string): T | undefined {
    return this.#parsed(`${what} queue ${name}`, this.#store.keys.get(namespace, name, 0))
  }

  #parsed<T>(what: string, text: string | undefined): T | undefined {
    return text === undefined ? undefined : readIntact(this.#log, what, () => JSON.parse(text) as T)
  }
}

/** Stores a value, or removes the key if it is false. */
function write(keys: KeyValueStore, namespace: string, name: string, value: object | false): void {
  if (value) keys.put(namespace, name, JSON.stringify(value), null)
  else keys.remove(namespace, name)
}
