/**
 * The queues of a node, by name: made, looked up, counted and ended here. Sending to a name that is
 * not there makes a queue if the configuration says so, and nothing else ever does.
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
   * Chooses who enqueues a recurring message that several have: among the processes of a machine,
   * and in a coordination group.
   */
  readonly arbiter?: Pick<SystemHost, 'claimOnMachine' | 'coordination'>
  readonly env: Env
  readonly exchange: Pick<Exchange, 'subscribe' | 'unsubscribe'>
  /** Named in answers to senders; default: it is not. */
  readonly clusterId?: string
  /** Most bytes of a message; default: there is no limit. */
  readonly messageBytesMax?: number
  readonly observer?: QueueObserver | undefined
  /**
   * Where queues are kept, asked for when the first one is needed; default, and where it answers
   * undefined: in memory only.
   */
  readonly storage?:
    | (() => Pick<Storage, 'jobs' | 'keys' | 'now' | 'queues'> | undefined)
    | undefined
  readonly sharing?: TopicRoutesDeps['sharing']
}

/**
 * With a storage, whatever changes queues or messages holds up the node until it is stored, and
 * throws StorageError when it cannot be.
 */
export interface Queues {
  /**
   * Makes a queue; false when the name is taken or there are too many.
   * @throws QueueOptionError, QueueNameError
   */
  create(name: string, config?: Partial<QueueConfig>): boolean
  /** Ends a queue with its messages and topic routes; false when there is none. */
  remove(name: string): boolean
  /** Undefined for all when the node stops. */
  get(name: string): Queue | undefined
  /**
   * Asks the database for a queue that another node may have created a moment ago. It returns
   * undefined if the caller can go on at once, and is itself set only for queues in PostgreSQL.
   * The promises of one queue resolve in the order of the calls, and never reject.
   */
  readonly lookFor?: (name: string, isElsewhere?: () => boolean) => Promise<void> | undefined
  /** Whether sending to an unknown queue creates it here. */
  readonly autoCreates: boolean
  /** In the order they were made. */
  list(): readonly Queue[]
  /**
   * Sends to a queue of this node.
   * @throws QueueOptionError, EncodingError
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
   * Like `send`, but a queue with storage answers with a promise. It does not submit a job.
   * @deprecated Applications use `node.send`, or `node.submit` for a job.
   */
  readonly submit: SendToQueue<QueueSendResult | Promise<QueueSendResult>>
  /**
   * As `create` and the others, without holding up the node: of queues that several nodes serve the
   * answer is a promise.
   */
  readonly changes: AnyQueueChanges
  /**
   * The same methods for applications, with promises only.
   * @deprecated Use `node.declareQueue`, `node.send` and `node.anywhere.queues`.
   */
  readonly durable: DurableQueues
  /**
   * Loads the queues of earlier runs, if no call has done so before.
   * @throws StorageError
   */
  restore(): void
  /**
   * From now on what is published on a matching topic, on whatever node, is enqueued too.
   * @returns false when there is no such queue
   * @throws QueueRouteError for a pattern that is none, or one too many
   */
  routeTopic(pattern: string, name: string, guarantee?: QueueMessageGuarantee): boolean
  /**
   * The same, but the queue shares what is published with other queues of this node that have the
   * pattern and the strategy.
   */
  shareTopic(
    pattern: string,
    name: string,
    share: RouteShare,
    guarantee?: QueueMessageGuarantee,
  ): boolean
  /** False when there was no such route. */
  unrouteTopic(pattern: string, name: string): boolean
  /**
   * From now on the queue gets a message at each time that a cron expression names.
   * @returns undefined when there is no such queue.
   * @throws QueueScheduleError, QueueOptionError
   */
  schedule(name: string, init: ScheduleInit): QueueSchedule | undefined
  /** False when there was no such schedule. */
  unschedule(name: string, schedule: string): boolean
  info(name: string): QueueInfo | undefined
  totals(): QueueTotals
  snapshot(): QueuesSnapshot
  /** Messages that wait, of all queues. */
  depth(): number
  /** Undefined: several nodes serve the queues together. */
  readonly moving?: LocalQueues | undefined
  /** Calls the observer when a queue was made or ended. Returns how to stop. */
  observe(observer: QueuesObserver): () => void
  close(): void
}

/** Queues that take in those that others make. */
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
    /** Messages that a limit of their key holds. */
    readonly heldByKey: number
    readonly jobs_blocked: number
    readonly job_outcomes_kept: number
    readonly job_outcomes_dropped: number
  })[]
}

export interface QueuesObserver {
  created(queue: Queue): void
  /** Its options have changed. */
  readonly updated?: ((queue: Queue) => void) | undefined
  /** It has ended, or is released: see {@link LocalQueues.release}. */
  removed(queue: Queue): void
}

export class LocalQueues {
  readonly #deps: QueuesDeps
  readonly #config: QueuesConfig
  readonly #log: LogScope
  /** By name. */
  readonly #queues = new Map<string, Queue>()
  /** Queues whose last messages are leaving for another node: they are not found here any more. */
  readonly #released = new Map<string, Queue>()
  readonly #observers = new Set<QueuesObserver>()
  readonly #routes: TopicRoutes
  readonly #schedules: Schedules
  /** See {@link sendOnce}. */
  readonly #notesAhead = new Map<string, number>()
  /** Undefined: queues are in memory only, or none was asked for yet. */
  #storage: ReturnType<NonNullable<QueuesDeps['storage']>>
  #definitions: QueueDefinitions | undefined
  #storeClock: StoreClock | undefined
  #isRestored: boolean
  #isClosed = false
  /** What queues that have ended had counted: totals never fall. */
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

  // --- make and end queues ---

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

  /** Adds a queue that others made. */
  adopt(queue: Queue): void {
    // Programs get it, too.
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

  /** In the order they were made. */
  list(): readonly Queue[] {
    return [...this.#queues.values()]
  }

  /**
   * @param isBlocking the process is blocked until the message is stored; otherwise a durable queue
   *   answers with a promise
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

  /** Of the processes of a machine that have the same schedule, one sends the message. */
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
   * Where nodes have a coordination group, one of those with the same schedule sends the message.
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

  /** Ends the topic routes and schedules of a queue, until the node restarts. */
  takeSources(name: string): QueueSources {
    const sources = this.sourcesOf(name)
    this.#routes.removeAll(name)
    this.#schedules.removeAll(name)
    return sources
  }

  /** Adds those that the queue does not have. */
  addSources(name: string, sources: QueueSources): void {
    const known = new Set(this.#routes.of(name).map(({ pattern }) => pattern))
    for (const route of sources.routes) if (!known.has(route.pattern)) this.#routes.add(name, route)
    if (sources.routes.length > 0) this.#storeRoutes(name)
    this.#schedules.adopt(name, sources.schedules)
  }

  /**
   * The queue is no longer found here. What it has stays, and it is there again when the node
   * restarts.
   */
  release(name: string): void {
    const queue = this.#queues.get(name)
    if (queue === undefined) return
    this.#withdraw(queue)
    this.#released.set(name, queue)
    this.#noteRemoved(queue)
  }

  /** Whether a queue has not ended, released or not. */
  has(queue: Queue): boolean {
    return this.#queues.get(queue.name) === queue || this.#released.get(queue.name) === queue
  }

  /** A queue that was released is found again. */
  takeBack(queue: Queue): void {
    if (this.#released.delete(queue.name)) this.adopt(queue)
  }

  /** Ends a queue that is not found any more, with all that is stored of it. */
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

  /** The queue is no longer found, and gets nothing any more. */
  #withdraw({ name }: Queue): void {
    this.#routes.removeAll(name)
    this.#schedules.removeAll(name)
    this.#queues.delete(name)
  }

  #noteRemoved(queue: Queue): void {
    for (const observer of this.#observers) observer.removed(queue)
  }

  // --- storage ---

  /** @param messages that its store has already */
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

/** {@link LocalQueues} as programs see them: functions, which may be taken out of their object. */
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
