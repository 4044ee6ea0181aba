/**
 * The queues that belong to one node, in memory or in SQLite. Each change blocks the process until
 * it is stored, and throws `StorageError` if that fails.
 */

import type { Coordination, LogScope } from '../../../core/base/index.ts'
import { NoStorageError, RawJson } from '../../../core/wire/index.ts'
import type { LocalQueueStorage, StoredQueue } from '../../storage/index.ts'
import type {
  QueueConfig,
  QueueOptionChanges,
  QueueSchedule,
  QueueSendResult,
} from '../../wire/index.ts'
import { LocalQueue } from '../engines/local/local-queue.ts'
import {
  checkGuarantee,
  defaultOptions,
  type QueuesConfig,
  sendOptions,
  storedConfig,
} from '../front/config.ts'
import { encryptSchedule } from '../front/encryption/encrypted-sends.ts'
import type { SeenSchedule } from '../front/erasure-store.ts'
import { checkFairKey } from '../front/key-options.ts'
import type { Queue } from '../front/queue.ts'
import { sendResult } from '../front/send-result.ts'
import { OpenQueues, type QueuesDeps } from './open-queues.ts'
import { changesBetween, isUnchanged, updatedConfig } from './option-changes.ts'
import type { FoundSchedule, OptionsToSet, QueueCatalog, RouteInit } from './queue-catalog.ts'
import { QueueDefinitions, type QueueSources } from './queue-definitions.ts'
import { sendOnce } from './scheduled-once.ts'
import {
  idOfTick,
  movesOnFirst,
  type ScheduleInit,
  Schedules,
  type SchedulesDeps,
} from './schedules.ts'
import { createStoreClock, type StoreClock } from './store-clock.ts'

/** Ticks get other ids whenever the clock is set back. A backfill knows this many earlier ones. */
const SET_BACKS_SEARCHED = 20

export interface LocalCatalogDeps extends QueuesDeps {
  /**
   * Chooses which node enqueues a recurring message when several have the same schedule. It
   * arbitrates among the processes of a host, and within a coordination group.
   */
  readonly arbiter?: {
    readonly claimOnMachine?: ((key: string, dueMs: number) => Promise<boolean>) | undefined
    coordination(): Coordination | undefined
  }
  /** If true, `create` throws `NoStorageError`. Every new queue of the node passes there. */
  readonly refusesQueues?: boolean | undefined
  /**
   * Returns the storage for queues. It is called when the first queue is needed. If it is omitted
   * or returns undefined, queues are kept only in memory.
   */
  readonly storage?:
    | (() => Pick<LocalQueueStorage, 'jobs' | 'keys' | 'now' | 'queues'> | undefined)
    | undefined
}

export class LocalCatalog implements QueueCatalog {
  readonly open: OpenQueues
  readonly #deps: LocalCatalogDeps
  readonly #log: LogScope
  /** Queues whose last messages are moving to another node. Lookups no longer find them. */
  readonly #released = new Map<string, Queue>()
  readonly #schedules: Schedules
  /** See {@link sendOnce}. */
  readonly #notesAhead = new Map<string, number>()
  /** Undefined if queues are kept only in memory, and until the first queue is needed. */
  #storage: ReturnType<NonNullable<LocalCatalogDeps['storage']>>
  #definitions: QueueDefinitions | undefined
  #storeClock: StoreClock | undefined
  #isRestored: boolean

  constructor(deps: LocalCatalogDeps, config: QueuesConfig) {
    this.open = new OpenQueues(deps, config)
    this.#deps = deps
    this.#log = deps.env.log.scope('queue.manager')
    this.#isRestored = deps.storage === undefined
    this.#schedules = new Schedules({
      env: deps.env,
      send: (...args) => this.#sendScheduled(...args),
      store: (name, schedules) => this.#definitions?.setSchedules(name, schedules),
    })
  }

  /** Does nothing after the first call, which may be that of an early `get` or `create`. */
  restore(): void {
    if (this.#isRestored) return
    const storage = this.#deps.storage?.()
    this.#storage = storage
    this.#isRestored = true
    if (storage === undefined) return
    const definitions = new QueueDefinitions(storage.now, this.#log)
    this.#definitions = definitions
    const stored = storage.now.queues.queues()
    const messages = stored.reduce((sum, queue) => sum + queue.messages, 0)
    this.#storeClock = createStoreClock(this.#deps.env, storage, messages === 0)
    for (const queue of stored) this.#restoreQueue(queue, definitions)
    for (const { name } of stored) {
      const found = definitions.schedulesOf(name)
      this.#schedules.restore(
        name,
        found.map((one) => this.#salted(one)),
      )
      if (found.some(({ salt }) => salt === undefined)) this.#schedules.save(name)
    }
    if (stored.length > 0)
      this.#log.info(`queues restored queues=${stored.length} messages=${messages}`)
  }

  close(): void {
    if (this.open.isClosed) return
    this.#schedules.close()
    this.#storeClock?.close()
    this.open.close(this.#released.values())
  }

  get(name: string): Queue | undefined {
    if (this.open.isClosed) return undefined
    this.restore()
    return this.open.get(name)
  }

  // --- create and delete queues ---

  create(name: string, given: Partial<QueueConfig> = {}): boolean {
    const config = this.open.configOf(name, given)
    if (this.#deps.refusesQueues) throw new NoStorageError(`queue '${name}'`)
    this.restore()
    const isTaken = this.open.get(name) !== undefined || this.#released.has(name)
    if (isTaken || !this.open.hasRoomFor(name)) return false
    this.#definitions?.add(name, config)
    this.#openQueue(name, config, 0)
    this.open.logCreated(name, config)
    return true
  }

  update(name: string, given: OptionsToSet): QueueOptionChanges | undefined {
    const queue = this.get(name)
    if (queue === undefined) return undefined
    const before = queue.config
    const config = updatedConfig(name, given(before), before)
    const changes = changesBetween(before, config)
    if (isUnchanged(changes)) return changes
    this.open.reconfigure(queue, config)
    try {
      this.#definitions?.add(name, config)
    } catch (error) {
      this.open.reconfigure(queue, before)
      throw error
    }
    return changes
  }

  remove(name: string): boolean {
    const queue = this.get(name)
    if (queue === undefined) return false
    this.#definitions?.remove(name)
    this.#schedules.removeAll(name)
    this.open.remove(queue, () => this.open.end(queue))
    return true
  }

  // --- topics and schedules ---

  route(name: string, { guarantee: given, pattern, share }: RouteInit): boolean {
    const guarantee = checkGuarantee(name, given ?? 'at_least_once')
    if (this.open.get(name) === undefined) return false
    this.#changeRoutes(name, () => this.open.routes.add(name, { pattern, guarantee, share }))
    return true
  }

  unroute(name: string, pattern: string): boolean {
    const wasThere = this.open.routes.of(name).some((route) => route.pattern === pattern)
    if (wasThere) this.#changeRoutes(name, () => this.open.routes.remove(pattern, name))
    return wasThere
  }

  schedule(name: string, init: ScheduleInit): QueueSchedule | undefined {
    const queue = this.get(name)
    if (queue === undefined) return undefined
    checkGuarantee(name, init.delivery_guarantee)
    sendOptions(name, init.options, defaultOptions(queue.config))
    checkFairKey(name, queue.config, init.options)
    return this.#schedules.add(name, this.#salted(encryptSchedule(queue.encryption.cipher, init)))
  }

  unschedule(name: string, schedule: string, seen?: SeenSchedule): boolean {
    if (seen && this.#schedules.find(name, schedule)?.options !== seen.options) return false
    return this.#schedules.remove(name, schedule)
  }

  setSchedulePaused(name: string, schedule: string, isPaused: boolean): boolean | undefined {
    return this.#schedules.setPaused(name, schedule, isPaused)
  }

  findSchedule(name: string, scheduleName: string): FoundSchedule | undefined {
    const schedule = this.#schedules.find(name, scheduleName)
    if (schedule === undefined) return undefined
    const { setBacks = 0 } = schedule
    const idsAt = (dueMs: number) =>
      Array.from({ length: Math.min(setBacks, SET_BACKS_SEARCHED) + 1 }, (_, earlier) =>
        idOfTick(name, { ...schedule, dueMs, setBacks: setBacks - earlier }),
      )
    return { schedule, nowMs: this.#schedules.nowMs(), idsAt }
  }

  schedulesOf(name: string): QueueSchedule[] {
    return this.#schedules.of(name)
  }

  /** A stored schedule may have no salt yet. */
  #salted<S extends ScheduleInit>(schedule: S): S {
    if (schedule.salt !== undefined) return schedule
    return { ...schedule, salt: this.#deps.env.random.ulid(), idsSinceMs: this.#schedules.nowMs() }
  }

  /**
   * Sends a scheduled message. If several processes on a host have the same schedule, only one of
   * them sends it.
   */
  #sendScheduled(
    ...due: Parameters<SchedulesDeps['send']>
  ): QueueSendResult | Promise<QueueSendResult> {
    const { arbiter, env } = this.#deps
    const claimOnMachine = arbiter?.claimOnMachine
    if (claimOnMachine === undefined) return this.#sendInGroup(...due)
    const [name, { dueMs, name: schedule }] = due
    const key = JSON.stringify([name, schedule])
    return claimOnMachine(key, dueMs).then((isGranted) =>
      isGranted ? this.#sendInGroup(...due) : sendResult(env.clock, key, null),
    )
  }

  /**
   * If the node is in a coordination group, only one of the nodes with the same schedule sends the
   * message.
   */
  #sendInGroup(
    ...[name, schedule, options, nextMs, id]: Parameters<SchedulesDeps['send']>
  ): QueueSendResult | Promise<QueueSendResult> {
    const coordination = this.#deps.arbiter?.coordination()
    const { delivery_guarantee: guarantee, payload, topic } = schedule
    const enqueue = () => {
      if (movesOnFirst(schedule)) this.#schedules.moveOn(name, schedule, nextMs)
      return this.open.send(name, { topic, payload: new RawJson(payload), guarantee, options, id })
    }
    // A paused queue declines such a message, and must leave the tick to the other members.
    const isDeclined = movesOnFirst(schedule) && this.get(name)?.isPaused === true
    if (coordination === undefined || isDeclined) return enqueue()
    const { env } = this.#deps
    const isClosed = () => this.open.isClosed
    const notesAhead = this.#notesAhead
    return sendOnce({ env, coordination, isClosed, notesAhead }, name, schedule, nextMs, enqueue)
  }

  // --- queues that move to another node ---

  sourcesOf(name: string): QueueSources {
    return { routes: this.open.routes.of(name), schedules: this.#schedules.stored(name) }
  }

  /**
   * Removes the topic routes and schedules of a queue and returns them. They stay in the storage,
   * so a restart restores them.
   */
  takeSources(name: string): QueueSources {
    const sources = this.sourcesOf(name)
    this.open.routes.removeAll(name)
    this.#schedules.removeAll(name)
    return sources
  }

  /** Adds the topic routes and schedules that the queue does not have yet. */
  addSources(name: string, sources: QueueSources): void {
    const known = new Set(this.open.routes.of(name).map(({ pattern }) => pattern))
    const missing = sources.routes.filter(({ pattern }) => !known.has(pattern))
    if (sources.routes.length > 0)
      this.#changeRoutes(name, () => {
        for (const route of missing) this.open.routes.add(name, route)
      })
    this.#schedules.adopt(
      name,
      sources.schedules.map((one) => this.#salted(one)),
    )
  }

  /** Hides a queue from lookups. Its contents stay, and it reappears when the node restarts. */
  release(name: string): void {
    const queue = this.open.get(name)
    if (queue === undefined) return
    this.#schedules.removeAll(name)
    this.open.remove(queue, () => this.#released.set(name, queue))
  }

  /** Whether a queue still exists, including as a released queue. */
  has(queue: Queue): boolean {
    return this.open.get(queue.name) === queue || this.#released.get(queue.name) === queue
  }

  /** Makes a released queue visible again. */
  takeBack(queue: Queue): void {
    if (this.#released.delete(queue.name)) this.open.add(queue)
  }

  /** Deletes a queue that is already hidden from lookups, with all of its stored data. */
  end(queue: Queue): void {
    this.open.end(queue)
    this.#definitions?.remove(queue.name)
    this.#released.delete(queue.name)
  }

  // --- storage ---

  /** @param messages The number of messages that are already in the queue's store. */
  #openQueue(name: string, config: QueueConfig, messages: number): void {
    const { clusterId, env, keyring, messageBytesMax, observer } = this.#deps
    const storage = this.#storage
    const clock = this.#storeClock
    const place = storage && clock && { storage, messages, nowMs: clock.nowMs }
    const init = { env, name, config, clusterId, keyring, messageBytesMax, observer, place }
    this.open.add(new LocalQueue({ ...init, outcomeLimits: this.open.config.outcomes }))
  }

  #restoreQueue(stored: StoredQueue, definitions: QueueDefinitions): void {
    const { messages, name } = stored
    const warn = (problem: string) => this.#log.warn(problem)
    const config = storedConfig(name, definitions.optionsOf(stored), this.open.config.queue, warn)
    definitions.completeTicks(name)
    this.#openQueue(name, config, messages)
    for (const route of definitions.routesOf(name)) this.open.routes.add(name, route)
  }

  /** A change that cannot be stored is undone, so that its repetition is not taken for done. */
  #changeRoutes(name: string, change: () => void): void {
    const { routes } = this.open
    const before = routes.of(name)
    change()
    try {
      this.#definitions?.setRoutes(name, routes.of(name))
    } catch (error) {
      routes.removeAll(name)
      for (const route of before) routes.add(name, route)
      throw error
    }
  }
}
