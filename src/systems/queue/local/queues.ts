/**
 * The registry of a node's queues, which creates, finds, counts and deletes them by name. The only
 * case in which it creates a queue implicitly is a send to an unknown name, if the configuration
 * allows that.
 */

import { type Env, type LogScope, withOwnMethods } from '../../../base/index.ts'
import type { Exchange } from '../../../pubsub/index.ts'
import type { Storage, StoredQueue } from '../../../storage/index.ts'
import {
  encodeJson,
  type QueueConfig,
  type QueueInfo,
  type QueueMessageGuarantee,
  type QueueOptionChanges,
  type QueueSchedule,
  type QueueSendOptions,
  type QueueSendResult,
  type QueueStatistics,
  type QueueTotals,
  RawJson,
  type RouteShare,
} from '../../../wire/index.ts'
import type { SystemHost } from '../../contract/index.ts'
import {
  checkGuarantee,
  defaultOptions,
  type QueuesConfig,
  queueConfig,
  sendOptions,
  storedConfig,
} from '../core/config.ts'
import { LocalQueue } from '../core/local-queue.ts'
import type { Queue } from '../core/queue.ts'
import type { QueueObserver } from '../core/queue-state.ts'
import { sendResult } from '../core/send-result.ts'
import {
  changesBetween,
  changesText,
  isUnchanged,
  updatedConfig,
} from '../declarations/option-changes.ts'
import { checkName } from '../declarations/queue-name.ts'
import { checkFairKey } from '../keys/key-options.ts'
import { QueueDefinitions, type QueueSources } from '../storage/queue-definitions.ts'
import { createStoreClock, type StoreClock } from '../storage/store-clock.ts'
import {
  type AnyQueueChanges,
  changesOf,
  type DurableQueues,
  durableQueues,
  type OptionsToSet,
  type SendToQueue,
} from './durable-queues.ts'
import { sendOnce } from './scheduled-once.ts'
import { type ScheduleInit, Schedules, type SchedulesDeps } from './schedules.ts'
import { TopicRoutes, type TopicRoutesDeps } from './topic-routes.ts'

export interface QueuesDeps {
  /**
   * Chooses which node enqueues a recurring message when several have the same schedule. It
   * arbitrates among the processes of a host, and within a coordination group.
   */
  readonly arbiter?: Pick<SystemHost, 'claimOnMachine' | 'coordination'>
  readonly env: Env
  readonly exchange: Pick<Exchange, 'subscribe' | 'unsubscribe'>
  /** The cluster that send results name. By default they name none. */
  readonly clusterId?: string
  /** The maximum size of a message. There is no limit by default. */
  readonly messageBytesMax?: number
  readonly observer?: QueueObserver | undefined
  /**
   * Returns the storage for queues. It is called when the first queue is needed. If it is omitted
   * or returns undefined, queues are kept only in memory.
   */
  readonly storage?:
    | (() => Pick<Storage, 'jobs' | 'keys' | 'now' | 'queues'> | undefined)
    | undefined
  readonly sharing?: TopicRoutesDeps['sharing']
}

/**
 * The queues of a node. If the node has a storage, calls that change queues or messages block the
 * node until the change is stored, and throw `StorageError` if that fails.
 */
export interface Queues {
  /**
   * Creates a queue. Returns false if the name is taken or the node has too many queues.
   * @throws {QueueOptionError} If an option is invalid.
   * @throws {QueueNameError} If the name is invalid.
   */
  create(name: string, config?: Partial<QueueConfig>): boolean
  /**
   * Deletes a queue with its messages and topic routes. Returns false if there is no such queue.
   */
  remove(name: string): boolean
  /**
   * Returns the queue with this name. Once the node is stopping, it returns undefined for every
   * name.
   */
  get(name: string): Queue | undefined
  /**
   * Asks the database for a queue that another node may have created a moment ago. It returns
   * undefined if the caller can go on at once, and is itself set only for queues in PostgreSQL.
   * The promises of one queue resolve in the order of the calls, and never reject.
   */
  readonly lookFor?: (name: string, isElsewhere?: () => boolean) => Promise<void> | undefined
  /** Whether sending to an unknown queue creates it here. */
  readonly autoCreates: boolean
  /** Returns the queues in the order of their creation. */
  list(): readonly Queue[]
  /**
   * Sends a message to a queue of this node.
   * @throws {QueueOptionError} If an option is invalid.
   * @throws {EncodingError} If the payload cannot be encoded.
   * @deprecated Applications use `node.send`, which works on every node and storage.
   */
  send(
    name: string,
    topic: string,
    payload: unknown,
    guarantee?: QueueMessageGuarantee,
    options?: QueueSendOptions,
    id?: string,
    repeatKey?: string,
  ): QueueSendResult
  /**
   * Like `send`, but a durable queue returns a promise. Despite its name, it does not submit a job.
   * @deprecated Applications use `node.send`, or `node.submit` for a job.
   */
  readonly submit: SendToQueue<QueueSendResult | Promise<QueueSendResult>>
  /**
   * Variants of `create` and the other changes that also work for queues that several nodes serve.
   * For those queues they return a promise instead of blocking the node.
   */
  readonly changes: AnyQueueChanges
  /**
   * The same methods for applications, with promises only.
   * @deprecated Use `node.declareQueue`, `node.send` and `node.anywhere.queues`.
   */
  readonly durable: DurableQueues
  /**
   * Loads the queues of earlier runs, unless another call has already done so.
   * @throws {StorageError} If the storage fails.
   */
  restore(): void
  /**
   * Routes a topic pattern to a queue. From then on, matching publications from any node are also
   * enqueued.
   * @returns False if there is no such queue.
   * @throws {QueueRouteError} If the pattern is invalid, or there are too many patterns.
   */
  routeTopic(pattern: string, name: string, guarantee?: QueueMessageGuarantee): boolean
  /**
   * Like `routeTopic`, but the publications are distributed among the queues of this node that have
   * the same pattern and strategy.
   */
  shareTopic(
    pattern: string,
    name: string,
    share: RouteShare,
    guarantee?: QueueMessageGuarantee,
  ): boolean
  /** Removes a topic route. Returns false if there was no such route. */
  unrouteTopic(pattern: string, name: string): boolean
  /**
   * Adds a schedule, which enqueues a message at each time that a cron expression matches.
   * @returns Undefined if there is no such queue.
   * @throws {QueueScheduleError} If the schedule is invalid.
   * @throws {QueueOptionError} If a message option is invalid.
   */
  schedule(name: string, init: ScheduleInit): QueueSchedule | undefined
  /** Removes a schedule. Returns false if there was no such schedule. */
  unschedule(name: string, schedule: string): boolean
  info(name: string): QueueInfo | undefined
  totals(): QueueTotals
  snapshot(): QueuesSnapshot
  /** Returns the number of waiting messages in all queues. */
  depth(): number
  /** Moves queues to other nodes. It is undefined if several nodes serve the queues together. */
  readonly moving?: LocalQueues | undefined
  /**
   * Notifies the observer when a queue is created or removed. Returns a function that stops the
   * notifications.
   */
  observe(observer: QueuesObserver): () => void
  close(): void
}

/** A registry that also accepts queues constructed elsewhere. */
export interface OpenQueues extends Queues {
  adopt(queue: Queue): void
  /** Applies options that the database already has. */
  reconfigure(queue: Queue, config: QueueConfig): void
}

export interface QueuesSnapshot {
  readonly totals: QueueTotals
  readonly queues: readonly (QueueStatistics & {
    readonly name: string
    readonly subscriptions: number
    readonly isPaused: boolean
    /** The number of messages that a per-key limit holds back. */
    readonly heldByKey: number
    readonly jobs_blocked: number
    readonly job_outcomes_kept: number
    readonly job_outcomes_dropped: number
  })[]
}

export interface QueuesObserver {
  created(queue: Queue): void
  /** Called when a queue's options have changed. */
  readonly updated?: ((queue: Queue) => void) | undefined
  /** Called when a queue has been deleted or released. See {@link LocalQueues.release}. */
  removed(queue: Queue): void
}

export class LocalQueues {
  readonly #deps: QueuesDeps
  readonly #config: QueuesConfig
  readonly #log: LogScope
  /** The queues by name. */
  readonly #queues = new Map<string, Queue>()
  /** Queues whose last messages are moving to another node. Lookups no longer find them. */
  readonly #released = new Map<string, Queue>()
  readonly #observers = new Set<QueuesObserver>()
  readonly #routes: TopicRoutes
  readonly #schedules: Schedules
  /** See {@link sendOnce}. */
  readonly #notesAhead = new Map<string, number>()
  /** Undefined if queues are kept only in memory, and until the first queue is needed. */
  #storage: ReturnType<NonNullable<QueuesDeps['storage']>>
  #definitions: QueueDefinitions | undefined
  #storeClock: StoreClock | undefined
  #isRestored: boolean
  #isClosed = false
  /** The counts of deleted queues, kept so that the totals never decrease. */
  readonly #past = { sent: 0, received: 0, acknowledged: 0, failed: 0 }

  constructor(deps: QueuesDeps, config: QueuesConfig) {
    const { env, exchange, observer, sharing } = deps
    this.#deps = deps
    this.#config = config
    this.#log = env.log.scope('queue.manager')
    this.#isRestored = deps.storage === undefined
    this.#routes = new TopicRoutes({
      env,
      exchange,
      observer,
      sharing,
      send: (...args) => this.send(false, ...args),
      loadOf: (name) => this.#loadOf(name),
    })
    this.#schedules = new Schedules({
      env,
      send: (...args) => this.#sendScheduled(...args),
      store: (name, schedules) => this.#definitions?.setSchedules(name, schedules),
    })
  }

  // --- create and delete queues ---

  create(name: string, given: Partial<QueueConfig> = {}): boolean {
    checkName(name)
    const config = queueConfig(name, given, this.#config.queue)
    this.restore()
    if (this.#queues.has(name) || this.#released.has(name)) return false
    const { size } = this.#queues
    if (size >= this.#config.queuesMax) {
      this.#log.warn(`queue ${name} not made: there are ${size} already, as many as may be`)
      return false
    }
    this.#definitions?.add(name, config)
    this.#open(name, config, 0)
    this.#log.info(`queue made name=${name} type=${config.queue_type} max_size=${config.max_size}`)
    return true
  }

  /** See {@link AnyQueueChanges.update}. */
  update(name: string, given: OptionsToSet): QueueOptionChanges | undefined {
    const queue = this.get(name)
    if (queue === undefined) return undefined
    const before = queue.config
    const config = updatedConfig(name, given(before), before)
    const changes = changesBetween(before, config)
    if (isUnchanged(changes)) return changes
    this.reconfigure(queue, config)
    try {
      this.#definitions?.add(name, config)
    } catch (error) {
      this.reconfigure(queue, before)
      throw error
    }
    return changes
  }

  reconfigure(queue: Queue, config: QueueConfig): void {
    const changes = changesBetween(queue.config, config)
    if (isUnchanged(changes)) return
    queue.reconfigure(config)
    this.#log.info(`queue updated name=${queue.name}: ${changesText(changes)}`)
    for (const observer of this.#observers) observer.updated?.(queue)
  }

  /** Adds a queue that was constructed elsewhere. */
  adopt(queue: Queue): void {
    // Applications also get this object, and may destructure its methods.
    withOwnMethods(queue)
    this.#queues.set(queue.name, queue)
    for (const observer of this.#observers) observer.created(queue)
  }

  remove(name: string): boolean {
    const queue = this.get(name)
    if (queue === undefined) return false
    this.#withdraw(queue)
    this.end(queue)
    this.#noteRemoved(queue)
    return true
  }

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
    for (const { name } of stored) this.#schedules.restore(name, definitions.schedulesOf(name))
    if (stored.length > 0)
      this.#log.info(`queues restored queues=${stored.length} messages=${messages}`)
  }

  observe(observer: QueuesObserver): () => void {
    this.#observers.add(observer)
    return () => this.#observers.delete(observer)
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#routes.close()
    this.#schedules.close()
    this.#storeClock?.close()
    for (const queue of [...this.#queues.values(), ...this.#released.values()]) {
      const { unsaved } = queue.unfinished
      queue.close()
      if (unsaved === 0) continue
      this.#log.warn(
        `queue ended name=${queue.name} messages_lost=${unsaved}: it was in memory only; persistence_config keeps messages over a restart`,
      )
    }
  }

  // --- find and send ---

  get(name: string): Queue | undefined {
    if (this.#isClosed) return undefined
    this.restore()
    return this.#queues.get(name)
  }

  /** Returns the queues in the order of their creation. */
  list(): readonly Queue[] {
    return [...this.#queues.values()]
  }

  /**
   * @param isBlocking If true, the process is blocked until the message is stored. Otherwise a
   *   durable queue returns a promise.
   */
  send(
    isBlocking: boolean,
    name: string,
    topic: string,
    payload: unknown,
    guarantee: QueueMessageGuarantee = 'at_least_once',
    options: QueueSendOptions = {},
    id?: string,
    repeatKey?: string,
  ): QueueSendResult | Promise<QueueSendResult> {
    checkGuarantee(name, guarantee)
    this.restore()
    if (this.#isClosed) return this.#refused('the node is stopping')
    const queue = this.#queues.get(name) ?? this.#autoCreated(name)
    if (this.#log.debugOn)
      this.#log.debug(
        `send queue=${name} topic=${topic} guarantee=${guarantee} exists=${queue !== undefined}`,
      )
    if (queue === undefined) return this.#refused(`Queue ${name} does not exist`)
    const json = payload instanceof RawJson ? payload : new RawJson(encodeJson(payload))
    return isBlocking
      ? queue.send(topic, json, guarantee, options, id, repeatKey)
      : queue.durably.send(topic, json, guarantee, options, id, repeatKey)
  }

  #autoCreated(name: string): Queue | undefined {
    return this.#config.autoCreate && this.create(name) ? this.#queues.get(name) : undefined
  }

  #refused(why: string): QueueSendResult {
    const { clock, random } = this.#deps.env
    return sendResult(clock, random.ulid(), why)
  }

  // --- topics and schedules ---

  shareTopic(
    pattern: string,
    name: string,
    share: RouteShare,
    given?: QueueMessageGuarantee,
  ): boolean {
    const guarantee = checkGuarantee(name, given ?? 'at_least_once')
    if (!this.#queues.has(name)) return false
    this.#routes.add(name, { pattern, guarantee, share })
    this.#storeRoutes(name)
    return true
  }

  unrouteTopic(pattern: string, name: string): boolean {
    const wasThere = this.#routes.remove(pattern, name)
    if (wasThere) this.#storeRoutes(name)
    return wasThere
  }

  schedule(name: string, init: ScheduleInit): QueueSchedule | undefined {
    const queue = this.get(name)
    if (queue === undefined) return undefined
    checkGuarantee(name, init.delivery_guarantee)
    sendOptions(name, init.options, defaultOptions(queue.config))
    checkFairKey(name, queue.config, init.options)
    return this.#schedules.add(name, init)
  }

  unschedule(name: string, schedule: string): boolean {
    return this.#schedules.remove(name, schedule)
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
    ...[name, schedule, options, nextMs]: Parameters<SchedulesDeps['send']>
  ): QueueSendResult | Promise<QueueSendResult> {
    const coordination = this.#deps.arbiter?.coordination()
    const { delivery_guarantee: guarantee, payload, topic } = schedule
    const enqueue = () => this.send(false, name, topic, new RawJson(payload), guarantee, options)
    if (coordination === undefined) return enqueue()
    const { env } = this.#deps
    const isClosed = () => this.#isClosed
    const notesAhead = this.#notesAhead
    return sendOnce({ env, coordination, isClosed, notesAhead }, name, schedule, nextMs, enqueue)
  }

  #loadOf(name: string): { waiting: number; isFull: boolean } {
    const queue = this.#queues.get(name)
    const waiting = queue?.statistics().current_queue_size ?? 0
    return { waiting, isFull: queue === undefined || waiting >= queue.config.max_size }
  }

  // --- observe ---

  info(name: string): QueueInfo | undefined {
    const queue = this.#queues.get(name)
    if (queue === undefined) return undefined
    const routes = this.#routes.of(name)
    const held = queue.heldByKey()
    return {
      name,
      paused: queue.isPaused,
      config: queue.config,
      statistics: queue.statistics(),
      subscriptions: queue.subscriptionCount,
      topic_routes: routes.map(({ pattern }) => pattern),
      shared_routes: routes.flatMap(({ pattern, share }) =>
        share === undefined ? [] : [{ topic_pattern: pattern, ...share }],
      ),
      schedules: this.#schedules.of(name),
      progress: queue.progress(),
      ...(held && { held_by_key: held }),
    }
  }

  snapshot(): QueuesSnapshot {
    return {
      totals: this.totals(),
      queues: this.list().map((queue) => ({
        name: queue.name,
        subscriptions: queue.subscriptionCount,
        isPaused: queue.isPaused,
        heldByKey: queue.heldByKey()?.messages ?? 0,
        ...jobCounts(queue),
        ...queue.statistics(),
      })),
    }
  }

  totals(): QueueTotals {
    let { acknowledged, failed, received, sent } = this.#past
    let subscriptions = 0
    for (const queue of this.#queues.values()) {
      const of = queue.statistics()
      sent += of.messages_sent
      received += of.messages_received
      acknowledged += of.messages_acknowledged
      failed += of.messages_failed
      subscriptions += queue.subscriptionCount
    }
    const ended = acknowledged + failed
    return {
      total_queues: this.#queues.size,
      total_messages_sent: sent,
      total_messages_received: received,
      total_messages_acknowledged: acknowledged,
      total_messages_failed: failed,
      active_subscriptions: subscriptions,
      success_rate: ended === 0 ? 0 : acknowledged / ended,
    }
  }

  depth(): number {
    let waiting = 0
    for (const queue of this.#queues.values()) waiting += queue.statistics().current_queue_size
    return waiting
  }

  // --- queues that move to another node ---

  sourcesOf(name: string): QueueSources {
    return { routes: this.#routes.of(name), schedules: this.#schedules.stored(name) }
  }

  /**
   * Removes the topic routes and schedules of a queue and returns them. They stay in the storage,
   * so a restart restores them.
   */
  takeSources(name: string): QueueSources {
    const sources = this.sourcesOf(name)
    this.#routes.removeAll(name)
    this.#schedules.removeAll(name)
    return sources
  }

  /** Adds the topic routes and schedules that the queue does not have yet. */
  addSources(name: string, sources: QueueSources): void {
    const known = new Set(this.#routes.of(name).map(({ pattern }) => pattern))
    for (const route of sources.routes) if (!known.has(route.pattern)) this.#routes.add(name, route)
    if (sources.routes.length > 0) this.#storeRoutes(name)
    this.#schedules.adopt(name, sources.schedules)
  }

  /** Hides a queue from lookups. Its contents stay, and it reappears when the node restarts. */
  release(name: string): void {
    const queue = this.#queues.get(name)
    if (queue === undefined) return
    this.#withdraw(queue)
    this.#released.set(name, queue)
    this.#noteRemoved(queue)
  }

  /** Whether a queue still exists, including as a released queue. */
  has(queue: Queue): boolean {
    return this.#queues.get(queue.name) === queue || this.#released.get(queue.name) === queue
  }

  /** Makes a released queue visible again. */
  takeBack(queue: Queue): void {
    if (this.#released.delete(queue.name)) this.adopt(queue)
  }

  /** Deletes a queue that is already hidden from lookups, with all of its stored data. */
  end(queue: Queue): void {
    const { name } = queue
    const of = queue.statistics()
    this.#past.sent += of.messages_sent
    this.#past.received += of.messages_received
    this.#past.acknowledged += of.messages_acknowledged
    this.#past.failed += of.messages_failed
    const left = queue.close()
    this.#definitions?.remove(name)
    this.#released.delete(name)
    const loss = `queue ended name=${name} messages_lost=${left}`
    if (left > 0) this.#log.warn(loss)
    else this.#log.info(loss)
  }

  /** Hides a queue from lookups, and stops its topic routes and schedules. */
  #withdraw({ name }: Queue): void {
    this.#routes.removeAll(name)
    this.#schedules.removeAll(name)
    this.#queues.delete(name)
  }

  #noteRemoved(queue: Queue): void {
    for (const observer of this.#observers) observer.removed(queue)
  }

  // --- storage ---

  /** @param messages The number of messages that are already in the queue's store. */
  #open(name: string, config: QueueConfig, messages: number): void {
    const { clusterId, env, messageBytesMax, observer } = this.#deps
    const storage = this.#storage
    const clock = this.#storeClock
    const place = storage && clock && { storage, messages, nowMs: clock.nowMs }
    const init = { env, name, config, clusterId, messageBytesMax, observer, place }
    this.adopt(new LocalQueue({ ...init, outcomeLimits: this.#config.outcomes }))
  }

  #restoreQueue(stored: StoredQueue, definitions: QueueDefinitions): void {
    const { messages, name } = stored
    const warn = (problem: string) => this.#log.warn(problem)
    const config = storedConfig(name, definitions.optionsOf(stored), this.#config.queue, warn)
    this.#open(name, config, messages)
    for (const route of definitions.routesOf(name)) this.#routes.add(name, route)
  }

  #storeRoutes(name: string): void {
    this.#definitions?.setRoutes(name, this.#routes.of(name))
  }
}

function jobCounts(queue: Queue) {
  const { blocked, outcomes_dropped: dropped, outcomes_kept: kept } = queue.jobs.summary()
  return { jobs_blocked: blocked, job_outcomes_kept: kept, job_outcomes_dropped: dropped }
}

/**
 * Exposes {@link LocalQueues} to applications as standalone functions, which are safe to
 * destructure.
 */
export function createQueues(deps: QueuesDeps, config: QueuesConfig): OpenQueues {
  const queues = new LocalQueues(deps, config)
  const get = (name: string) => queues.get(name)
  const submit: Queues['submit'] = (...args) => queues.send(false, ...args)
  const blocking = changesOf<boolean, QueueSchedule | undefined>(queues)
  const changes: AnyQueueChanges = {
    ...blocking,
    update: async (...args) => queues.update(...args),
  }
  return {
    ...blocking,
    changes,
    get,
    submit,
    send: (...args) => queues.send(true, ...args) as QueueSendResult,
    durable: durableQueues(get, submit, changes),
    autoCreates: config.autoCreate,
    moving: queues,
    restore: () => queues.restore(),
    adopt: (queue) => queues.adopt(queue),
    reconfigure: (...args) => queues.reconfigure(...args),
    list: () => queues.list(),
    info: (name) => queues.info(name),
    totals: () => queues.totals(),
    snapshot: () => queues.snapshot(),
    depth: () => queues.depth(),
    observe: (observer) => queues.observe(observer),
    close: () => queues.close(),
  }
}
