/**
 * The registry of a node's queues, which creates, finds, counts and deletes them by name. It works
 * the same on every storage, because a {@link QueueCatalog} stores the definitions. The only case
 * in which it creates a queue implicitly is a send to an unknown name, if the preset allows that.
 */

import { copyValue, errorLine } from '../../../core/wire/index.ts'
import type {
  QueueConfig,
  QueueInfo,
  QueueOptionChanges,
  QueueSchedule,
  QueueSendResult,
  QueueStatistics,
  QueueTotals,
} from '../../wire/index.ts'
import { checkGuarantee } from '../front/config.ts'
import type { SeenSchedule } from '../front/erasure-store.ts'
import type { MaybePromise, OutgoingMessage } from '../front/intake.ts'
import type { OutcomeSettings } from '../front/jobs/job-store.ts'
import type { Queue } from '../front/queue.ts'
import { shownChanges } from './declared-expiry.ts'
import type { OpenQueues, QueuesObserver } from './open-queues.ts'
import type {
  FoundSchedule,
  OptionsToSet,
  QueueCatalog,
  QueueTriggers,
  RouteInit,
} from './queue-catalog.ts'
import type { ScheduleInit } from './schedules.ts'
import type { TopicRoutes } from './topic-routes.ts'

/** Each change resolves once it is stored, and rejects with `StorageError` if that fails. */
export class QueueRegistry {
  readonly #catalog: QueueCatalog
  readonly #open: OpenQueues

  constructor(catalog: QueueCatalog) {
    this.#catalog = catalog
    this.#open = catalog.open
  }

  /**
   * Opens the queues that are already stored.
   * @throws {StorageError} If the storage fails.
   */
  restore(): void {
    this.#catalog.restore()
  }

  close(): void {
    this.#catalog.close()
  }

  get isClosed(): boolean {
    return this.#open.isClosed
  }

  get routes(): Pick<TopicRoutes, 'enqueue' | 'of' | 'outcomesOf'> {
    return this.#open.routes
  }

  // --- find and send ---

  /** Once the node is stopping, this returns undefined for every name. */
  get(name: string): Queue | undefined {
    return this.#open.isClosed ? undefined : this.#catalog.get(name)
  }

  /** Returns the queues in the order of their creation. */
  list(): readonly Queue[] {
    return this.#open.list()
  }

  /**
   * Asks the database for a queue that another node may have created a moment ago. It returns
   * undefined if the caller can go on at once. The promises of one queue resolve in the order of
   * the calls, and never reject.
   * @param isElsewhere Returns true if the queue is known to be outside the database.
   */
  lookFor(name: string, isElsewhere?: () => boolean): Promise<void> | undefined {
    return this.#catalog.lookFor?.(name, isElsewhere)
  }

  /** Like {@link list}, with the queues that other nodes have just created in the database. */
  async listCurrent(): Promise<readonly Queue[]> {
    await this.#catalog.lookForAll?.()
    return this.list()
  }

  async triggers(): Promise<readonly QueueTriggers[]> {
    return (
      this.#catalog.triggers?.() ??
      this.list().flatMap(
        ({ config: { require_encryption: requiresEncryption, triggers }, name }) =>
          triggers ? { name, triggers, requiresEncryption } : [],
      )
    )
  }

  /** How long this node keeps ended jobs, unless a queue has its own limits. */
  get outcomeLimits(): OutcomeSettings | undefined {
    return this.#open.config.outcomes
  }

  /** Whether sending to an unknown queue creates it here. */
  get autoCreates(): boolean {
    return this.#open.config.autoCreate
  }

  /**
   * Sends a message to a queue of this node. Like {@link Queue.enqueue}, it returns no promise for
   * a queue in memory, and it may throw.
   */
  send(name: string, message: OutgoingMessage): MaybePromise<QueueSendResult> {
    const wait = this.lookFor(name)
    if (wait === undefined) return this.#createAndSend(name, message)
    const kept = copyValue(message)
    return wait.then(() => this.#createAndSend(name, kept))
  }

  #createAndSend(name: string, message: OutgoingMessage): MaybePromise<QueueSendResult> {
    const open = this.#open
    if (this.get(name) !== undefined || !this.autoCreates || open.isClosed)
      return open.send(name, message)
    if (message.guarantee !== undefined) checkGuarantee(name, message.guarantee)
    const created = this.#catalog.create(name)
    if (typeof created === 'boolean') return open.send(name, message)
    const kept = copyValue(message)
    return created.then(
      () => open.send(name, kept),
      (error: unknown) => open.refused(errorLine(error)),
    )
  }

  // --- change ---

  /**
   * Creates a queue. Resolves with false if the name is taken or the node has too many queues.
   * Rejects with `QueueNameError` or `QueueOptionError` if the name or an option is invalid.
   */
  async create(name: string, given?: Partial<QueueConfig>): Promise<boolean> {
    return this.#catalog.create(name, given)
  }

  /**
   * Changes the options of a queue. Resolves with the changes, or with undefined if there is no
   * such queue. Rejects with `QueueOptionError` if an option is invalid or cannot be changed.
   * @param given Returns the options to set. It is called again if another node changes the queue
   *   at the same moment.
   */
  async update(name: string, given: OptionsToSet): Promise<QueueOptionChanges | undefined> {
    const changes = await this.#catalog.update(name, (now) =>
      this.#open.withEncryptionDefault(given(now), now),
    )
    return changes && shownChanges(changes)
  }

  /** Applies the default of encryption-default.ts. Returns undefined if that changes nothing. */
  requireEncryption(name: string): Promise<unknown> | undefined {
    const config = this.get(name)?.config
    const isDue = config && this.#open.withEncryptionDefault({}, config).require_encryption
    return isDue ? this.update(name, () => ({})) : undefined
  }

  /** Deletes a queue with its messages, routes and schedules. Resolves with whether it existed. */
  async remove(name: string): Promise<boolean> {
    return this.#catalog.remove(name)
  }

  /**
   * Routes a topic pattern to a queue. From then on, matching publications from any node are also
   * enqueued. Resolves with false if there is no such queue. Rejects with `QueueRouteError` if the
   * pattern is invalid, or there are too many patterns.
   */
  async route(name: string, route: RouteInit): Promise<boolean> {
    return this.#catalog.route(name, route)
  }

  /** Removes a topic route. Resolves with whether it existed. */
  async unroute(name: string, pattern: string): Promise<boolean> {
    return this.#catalog.unroute(name, pattern)
  }

  /**
   * Adds a schedule, which enqueues a message at each time that a cron expression matches. Resolves
   * with undefined if there is no such queue. Rejects with `QueueScheduleError` or
   * `QueueOptionError` if the schedule or a message option is invalid.
   */
  async schedule(name: string, init: ScheduleInit): Promise<QueueSchedule | undefined> {
    const loading = this.get(name)?.encryption.cipher.load(init.options)
    if (loading !== undefined) await loading
    return this.#catalog.schedule(name, init)
  }

  /** Removes a schedule. Resolves with whether it existed. */
  async unschedule(name: string, schedule: string, seen?: SeenSchedule): Promise<boolean> {
    return this.#catalog.unschedule(name, schedule, seen)
  }

  /** Resolves with whether that has changed the schedule, or with undefined if there is none. */
  async setSchedulePaused(
    name: string,
    schedule: string,
    isPaused: boolean,
  ): Promise<boolean | undefined> {
    return this.#catalog.setSchedulePaused(name, schedule, isPaused)
  }

  async findSchedule(name: string, schedule: string): Promise<FoundSchedule | undefined> {
    return this.#catalog.findSchedule(name, schedule)
  }

  // --- observe ---

  /** Returns a function that stops the notifications. */
  observe(observer: QueuesObserver): () => void {
    return this.#open.observe(observer)
  }

  info(name: string): QueueInfo | undefined {
    const queue = this.#open.get(name)
    if (queue === undefined) return undefined
    const routes = this.#open.routes.of(name)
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
      schedules: this.#catalog.schedulesOf(name),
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
    return this.#open.totals()
  }

  /** Returns the number of waiting messages in all queues. */
  depth(): number {
    return this.list().reduce((sum, queue) => sum + queue.statistics().current_queue_size, 0)
  }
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

function jobCounts(queue: Queue) {
  const { blocked, outcomes_dropped: dropped, outcomes_kept: kept } = queue.jobs.summary()
  return { jobs_blocked: blocked, job_outcomes_kept: kept, job_outcomes_dropped: dropped }
}
