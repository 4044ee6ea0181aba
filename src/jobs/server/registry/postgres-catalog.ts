/**
 * The queues that the nodes of a cluster serve together. Each node polls the database for the list
 * of queues, and keeps one object for each. It sees its own changes immediately.
 */

import { type Cancel, DutyCycle, type LogScope } from '../../../core/base/index.ts'
import { logOncePer } from '../../../core/telemetry/index.ts'
import { errorLine } from '../../../core/wire/index.ts'
import type {
  PostgresJobCounts,
  PostgresQueueState,
  PostgresQueueStorage,
} from '../../storage/index.ts'
import type {
  QueueConfig,
  QueueMessageGuarantee,
  QueueOptionChanges,
  QueueSchedule,
  RouteShare,
} from '../../wire/index.ts'
import type { PollStart } from '../engines/postgres/postgres-engine.ts'
import { checkPostgresGuarantee } from '../engines/postgres/postgres-intake.ts'
import { PostgresQueue } from '../engines/postgres/postgres-queue.ts'
import { checkGuarantee, type QueuesConfig, storedConfig } from '../front/config.ts'
import { storedLimits } from '../front/count-limits.ts'
import type { SeenSchedule } from '../front/erasure-store.ts'
import { SharedQueueError } from '../front/errors.ts'
import { OpenQueues, type QueuesDeps } from './open-queues.ts'
import { changesBetween, isUnchanged, updatedConfig } from './option-changes.ts'
import { PendingQueueLookups } from './pending-queue-lookups.ts'
import { PostgresSchedules } from './postgres-schedules.ts'
import { publicationId } from './publication-key.ts'
import type {
  FoundSchedule,
  OptionsToSet,
  QueueCatalog,
  QueueTriggers,
  RouteInit,
} from './queue-catalog.ts'
import type { ScheduleInit } from './schedules.ts'
import { SharedRetention } from './shared-retention.ts'

export interface PostgresCatalogDeps extends QueuesDeps {
  storage(): PostgresQueueStorage
  /** A worker has one that knows what its earlier sessions have read. */
  readonly retention?: SharedRetention
  /** Returns the node's id, which is available once the node starts. */
  nodeId(): string
}

/** The interval at which delivery counts are reported and read. */
const SERVED_MS = 3_000
const PRUNE_MS = 10_000
/** The maximum number of consumers per queue that are counted by name in one reporting interval. */
const CONSUMERS_COUNTED = 100
const POLL_MS = 500
/** A poll waits this long for the state of the queues, while they have few messages. */
const COUNT_WAIT_MS = 250
const FEW_MESSAGES = 10_000
/** The maximum fraction of its time that a node spends counting messages. */
const COUNT_MESSAGES_SHARE = 0.1
const COUNT_MESSAGES_PAUSE_MS_MAX = 5_000
/** The maximum fraction of time for which a node may keep the database busy counting jobs. */
const COUNT_JOBS_SHARE = 0.01
/** After a failure to count all ended jobs, a node counts this many of each queue for a while. */
const FEW_JOBS = 10_000
const FEW_JOBS_FOR_MS = 600_000
const LOG_INTERVAL_MS = 10_000

export class PostgresCatalog implements QueueCatalog {
  readonly open: OpenQueues
  readonly #deps: PostgresCatalogDeps
  readonly #log: LogScope
  readonly #warnings: ReturnType<typeof logOncePer>
  /** The open queues again, with the members that only queues in PostgreSQL have. */
  readonly #queues = new Map<string, PostgresQueue>()
  readonly #schedules: PostgresSchedules
  /**
   * This map and the next hold the stored text of the options and routes that were last applied, by
   * queue name.
   */
  readonly #appliedConfigs = new Map<string, string>()
  readonly #appliedRoutes = new Map<string, string>()
  /**
   * The number of messages that this node has delivered since its last report, by queue number and
   * consumer.
   */
  #delivered = new Map<number, Map<string, number>>()
  /** Whether the list of consumers is outdated, or shows deliveries that may have ended since. */
  #mustListConsumers = false
  /** The numbers of the queues to which clients have added blocked jobs since the last poll. */
  readonly #withNewBlocked = new Set<number>()
  readonly #cancels = new Set<Cancel>()
  #reloading = Promise.resolve()
  /** The look that has not begun yet. It serves every caller that asks until then. */
  #nextLook: Promise<void> | undefined
  readonly #lookups = new PendingQueueLookups((name) => this.#queues.has(name))
  /** Counting a million messages or jobs takes a while. */
  readonly #messageCounts: DutyCycle
  #isLoaded = false
  #isCounting = false
  #countTookMs = 0
  #found: readonly PostgresQueueState[] = []
  readonly #jobCounts: DutyCycle
  #countsFewJobsUntilMs = Number.NEGATIVE_INFINITY
  readonly #surveys: DutyCycle
  readonly #retention: SharedRetention

  constructor(deps: PostgresCatalogDeps, config: QueuesConfig) {
    const { clock, log } = deps.env
    this.#deps = deps
    this.#retention = deps.retention ?? new SharedRetention('nodes', config.outcomes ?? {})
    this.#messageCounts = new DutyCycle(clock, COUNT_MESSAGES_SHARE, COUNT_MESSAGES_PAUSE_MS_MAX)
    this.#surveys = new DutyCycle(clock, COUNT_MESSAGES_SHARE, COUNT_MESSAGES_PAUSE_MS_MAX)
    this.#jobCounts = new DutyCycle(clock, COUNT_JOBS_SHARE, 6 * PRUNE_MS)
    this.#log = log.scope('queue.manager')
    this.#warnings = logOncePer({ clock, intervalMs: LOG_INTERVAL_MS })
    const choose = (...args: Parameters<PostgresQueueStorage['shared']['choose']>) =>
      this.#store.choose(...args)
    this.open = new OpenQueues(deps, config, { publicationId, choose })
    this.#schedules = new PostgresSchedules({
      env: deps.env,
      queues: this.#queues,
      store: () => this.#store,
    })
  }

  get #store(): PostgresQueueStorage['shared'] {
    return this.#deps.storage().shared
  }

  get(name: string): PostgresQueue | undefined {
    return this.#queues.get(name)
  }

  // --- create and delete queues, routes and schedules ---

  async create(name: string, given: Partial<QueueConfig> = {}): Promise<boolean> {
    const config = this.open.configOf(name, given)
    checkPostgresConfig(name, config)
    if (!this.open.hasRoomFor(name)) return false
    const isNew = await this.#store.define(
      name,
      JSON.stringify({ ...config, ...storedLimits(name, config) }),
    )
    await this.reload()
    if (isNew) this.open.logCreated(name, config)
    return isNew
  }

  async update(name: string, given: OptionsToSet): Promise<QueueOptionChanges | undefined> {
    for (;;) {
      await this.reload()
      const [queue, stored] = [this.#queues.get(name), this.#appliedConfigs.get(name)]
      if (queue === undefined || stored === undefined || this.open.isClosed) return undefined
      const config = updatedConfig(name, given(queue.config), queue.config)
      checkPostgresConfig(name, config)
      const changes = changesBetween(queue.config, config)
      if (isUnchanged(changes)) return changes
      // Options of a newer release, which this node does not know, stay in the database.
      const set = Object.entries(changes).map(([option, { to }]) => [option, to])
      const text = JSON.stringify({
        ...JSON.parse(stored),
        ...Object.fromEntries(set),
        ...storedLimits(name, config),
      })
      // This fails only if another node has just changed the options, so the loop makes progress.
      if (!(await this.#store.redefine(queue.number, stored, text))) continue
      await this.reload()
      return changes
    }
  }

  async remove(name: string): Promise<boolean> {
    const wasThere = await this.#store.drop(name)
    await this.reload()
    return wasThere
  }

  async route(name: string, route: RouteInit): Promise<boolean> {
    const { guarantee = 'at_least_once', pattern, share } = route
    checkPostgresGuarantee(name, guarantee)
    const queue = this.#queues.get(name)
    if (queue === undefined) return false
    const before = this.open.routes.of(name).find((one) => one.pattern === pattern)
    this.#routeHere(name, route)
    const stored =
      share === undefined || share.strategy === 'fanout_all' ? null : JSON.stringify(share)
    try {
      return await this.#store.route(queue.number, pattern, guarantee, stored)
    } catch (error) {
      this.open.routes.remove(pattern, name)
      if (before !== undefined) this.open.routes.add(name, before)
      throw error
    } finally {
      // Another node may remove the route at once, and so restore the text that was last applied.
      this.#appliedRoutes.delete(name)
    }
  }

  unroute(name: string, pattern: string): Promise<boolean> {
    return this.#removeFrom(name, (number) => this.#store.route(number, pattern, null, null))
  }

  async schedule(name: string, init: ScheduleInit): Promise<QueueSchedule | undefined> {
    if (!(await this.#schedules.add(name, init))) return undefined
    await this.reload()
    return this.#schedules.of(name).find((one) => one.name === init.name)
  }

  unschedule(name: string, schedule: string, seen?: SeenSchedule): Promise<boolean> {
    return this.#removeFrom(name, (number) => this.#store.unschedule(number, schedule, seen?.body))
  }

  /** Another node may have created the queue anew since the last poll, with another number. */
  async #removeFrom(name: string, remove: (number: number) => Promise<boolean>): Promise<boolean> {
    const queue = this.#queues.get(name)
    const wasThere = queue !== undefined && (await remove(queue.number))
    await this.reload()
    return wasThere || (this.#queues.get(name) !== queue && this.#removeFrom(name, remove))
  }

  async setSchedulePaused(
    name: string,
    schedule: string,
    isPaused: boolean,
  ): Promise<boolean | undefined> {
    await this.reload()
    const isChanged = await this.#schedules.setPaused(name, schedule, isPaused)
    await this.reload()
    return isChanged
  }

  async findSchedule(name: string, schedule: string): Promise<FoundSchedule | undefined> {
    await this.reload()
    return this.#schedules.find(name, schedule)
  }

  schedulesOf(name: string): QueueSchedule[] {
    return this.#schedules.of(name)
  }

  // --- start and stop ---

  /** Opens the queues that the storage has found, without starting the background work. */
  load(): void {
    if (!this.#isLoaded) this.#apply(this.#deps.storage().found)
    this.#isLoaded = true
  }

  restore(): void {
    const { env, nodeId, storage } = this.#deps
    const { identify, shared } = storage()
    identify(nodeId())
    this.load()
    // The first poll follows at once, and finds what has come since that list was read.
    for (const queue of this.#queues.values()) queue.engine.assumeFetched()
    shared.wakes.listen({
      woken: (number, cause) => this.#numbered(number)?.engine.wakeUps.wakeThisNode(cause),
      completed: (job) => this.#numbered(job[0])?.engine.jobs.completedElsewhere(job),
      blocked: (number) => this.#numbered(number) && this.#withNewBlocked.add(number),
    })
    shared.wakes.shares.awaitedQueues = this.#awaitedQueues
    shared.commits.onReady((number) => this.#numbered(number)?.engine.wakeUps.wakeAllNodes())
    shared.onReplaced((replaced) => {
      for (const one of replaced) this.#numbered(one.queue)?.engine.replaced(one)
    })
    const { countChanges, cursors, needsPruning, watches } = shared
    this.#cancels.add(
      watches.add(SERVED_MS, countChanges, (isDue) => this.#reportDeliveries(isDue)),
    )
    this.#cancels.add(env.timers.every(PRUNE_MS, () => this.#reviewJobs()))
    void this.#reviewJobs()
    if (shared.isPassive) return this.#afterPause(() => this.#follow())
    this.#cancels.add(watches.add(PRUNE_MS, needsPruning, (isDue) => isDue && shared.prune()))
    this.#cancels.add(cursors.slowDownWhileIdle(watches, () => this.#hasDeliveries))
    void this.#poll()
    void this.#advanceCursors()
  }

  close(): void {
    if (this.#cancels.size > 0) void this.#reportDeliveries(true)
    for (const cancel of this.#cancels) cancel()
    this.#schedules.close()
    this.open.close()
  }

  // --- changes made by other nodes ---

  /** Reads the state of all queues, starts the work that is due, and schedules the next poll. */
  async #poll(): Promise<void> {
    try {
      const { failed, ready } = await this.#store.sweep(await this.#countSoon())
      for (const outcome of failed)
        void this.#numbered(outcome.queue)?.engine.settlements.timedOut(outcome)
      for (const queue of ready) this.#numbered(queue)?.engine.wakeUps.wakeAllNodes()
      for (const number of [...this.#withNewBlocked]) {
        this.#withNewBlocked.delete(number)
        await this.#numbered(number)?.jobs.findBlocked()
      }
      if (failed.length + ready.length > 0 && this.#mayCount) void this.#count()
    } catch (error) {
      this.#pollFailed(error)
    }
    this.#afterPause(() => this.#poll())
  }

  /** The poll of a passive node only reads. */
  async #follow(): Promise<void> {
    if (this.#messageCounts.isDue) await this.#count()
    this.#afterPause(() => this.#follow())
  }

  /** A quick list of few messages is mostly network latency, so the duty cycle does not apply. */
  get #mayCount(): boolean {
    return !this.#isCounting && (this.#isCountCheap || this.#messageCounts.isDue)
  }

  get #hasDeliveries(): boolean {
    return this.#found.some(({ inFlight }) => inFlight > 0)
  }

  get #isCountCheap(): boolean {
    if (this.#countTookMs >= COUNT_WAIT_MS) return false
    const countOf = (one: PostgresQueueState) => one.waiting + one.inFlight + one.dead + one.held
    return this.#found.reduce((sum, one) => sum + countOf(one), 0) < FEW_MESSAGES
  }

  /**
   * Resolves with undefined if the state is not known soon. The poll then does all upkeep, because
   * one long backlog must not delay the due work of all queues.
   */
  async #countSoon(): Promise<readonly PostgresQueueState[] | undefined> {
    if (!this.#mayCount) return undefined
    const late = Promise.withResolvers<undefined>()
    const cancel = this.#deps.env.timers.after(this.#isCountCheap ? COUNT_WAIT_MS : 0, () =>
      late.resolve(undefined),
    )
    return Promise.race([this.#count(), late.promise]).finally(cancel)
  }

  /** Resolves with undefined if it has failed. */
  async #count(): Promise<readonly PostgresQueueState[] | undefined> {
    const { clock } = this.#deps.env
    const beganMs = clock.monotonic()
    this.#isCounting = true
    try {
      await this.#messageCounts.run(() => this.reload())
      return this.#found
    } catch (error) {
      this.#pollFailed(error)
      return undefined
    } finally {
      this.#countTookMs = clock.monotonic() - beganMs
      this.#isCounting = false
    }
  }

  #pollFailed(error: unknown): void {
    if (this.open.isClosed) return
    this.#store.cursors.forget()
    for (const queue of this.#queues.values()) queue.engine.pollFailed(errorLine(error))
    this.#warnings.log('', (more) =>
      this.#log.warn(
        `polling the database for queues failed, and will be retried: ${errorLine(error)}${more}`,
      ),
    )
  }

  /**
   * Without cursors, statements are only slower. A first survey can take long, so no poll waits.
   */
  async #advanceCursors(): Promise<void> {
    try {
      if (this.#surveys.isDue) await this.#surveys.run(() => this.#store.cursors.advance())
    } catch (error) {
      if (!this.open.isClosed) this.#log.debug(`cursors not advanced: ${errorLine(error)}`)
    }
    this.#afterPause(() => this.#advanceCursors())
  }

  #afterPause(work: () => Promise<void>): void {
    if (this.open.isClosed) return
    const cancel = this.#deps.env.timers.after(POLL_MS, () => {
      this.#cancels.delete(cancel)
      void work()
    })
    this.#cancels.add(cancel)
  }

  /**
   * Prunes old job outcomes, and finds the blocked jobs that other nodes have added. If this fails,
   * the next review does the work.
   */
  async #reviewJobs(): Promise<void> {
    if (!this.#jobCounts.isDue) return
    try {
      const found = await this.#jobCounts.run(() => this.#countJobs())
      const retention = this.#retention
      const { isPassive, jobs: store } = this.#store
      if (found[0] && !isPassive) await retention.update(found[0].retention, store)
      for (const counts of found) {
        const { jobs, name = '' } = this.#numbered(counts.queue) ?? {}
        // A count that may have been cut short can exceed any written limit.
        const isCut = counts.kept === FEW_JOBS && this.#countsFewJobs
        const kept = isCut ? Number.MAX_SAFE_INTEGER : counts.kept
        const known = { ...counts, kept, options: this.#appliedConfigs.get(name) }
        const left = isPassive ? counts : await jobs?.prune(known, retention.settings)
        await jobs?.review(isCut ? counts : left)
      }
    } catch (error) {
      if (!this.open.isClosed) this.#log.debug(`jobs not reviewed: ${errorLine(error)}`)
    }
  }

  get #countsFewJobs(): boolean {
    return this.#deps.env.clock.monotonic() < this.#countsFewJobsUntilMs
  }

  /** Counting millions of jobs can exceed the time limit of a statement, but pruning must go on. */
  async #countJobs(): Promise<readonly PostgresJobCounts[]> {
    const { jobs } = this.#store
    if (this.#countsFewJobs) return jobs.count(undefined, FEW_JOBS)
    try {
      return await jobs.count()
    } catch (error) {
      if (this.open.isClosed) throw error
      const found = await jobs.count(undefined, FEW_JOBS)
      if (found.every(({ kept }) => kept < FEW_JOBS)) return found
      this.#countsFewJobsUntilMs = this.#deps.env.clock.monotonic() + FEW_JOBS_FOR_MS
      this.#log.warn(
        `ended jobs could not be counted, so statistics show at most ${FEW_JOBS} for each queue. Pruning goes on: ${errorLine(error)}`,
      )
      return found
    }
  }

  /**
   * Reloads the queues from the database. Reloads run one at a time, so that an older result cannot
   * overwrite a newer one.
   */
  reload(): Promise<void> {
    if (this.#nextLook !== undefined) return this.#nextLook
    this.#nextLook = this.#reloading.then(async () => {
      this.#nextLook = undefined
      const before = new Map([...this.#queues.values()].map((one) => [one, one.engine.beginPoll()]))
      this.#apply(await this.#store.list(), before)
    })
    this.#reloading = this.#nextLook.catch(() => {})
    return this.#nextLook
  }

  lookFor(name: string, isElsewhere?: () => boolean): Promise<void> | undefined {
    return this.#queues.has(name) || this.open.isClosed || isElsewhere?.() === true
      ? this.#lookups.behindOthers(name)
      : this.#lookups.waitFor(name, this.reload())
  }

  /** Finds the jobs that other processes have blocked in these queues. */
  async findBlocked(names: readonly string[]): Promise<void> {
    const queues = names.flatMap((name) => this.#queues.get(name) ?? [])
    const found = await this.#store.withBlockedJobs(queues.map(({ number }) => number))
    await Promise.all(
      queues
        .filter(({ jobs, number }) => found.includes(number) || jobs.summary().blocked > 0)
        .map(({ jobs }) => jobs.findBlocked()),
    )
  }

  triggers(): Promise<readonly QueueTriggers[]> {
    return this.#store.triggers()
  }

  async lookForAll(): Promise<void> {
    if ((await this.#store.names()).some((name) => !this.#queues.has(name))) await this.reload()
  }

  #apply(
    found: readonly PostgresQueueState[],
    starts?: ReadonlyMap<PostgresQueue, PollStart>,
  ): void {
    if (this.open.isClosed) return
    this.#found = found
    // After a restore of the database, a number may mean another queue.
    const ids = new Set(found.map(({ id }) => id))
    for (const queue of [...this.#queues.values()]) if (!ids.has(queue.id)) this.#removeHere(queue)
    for (const state of found) {
      const { name, routes, shares } = state
      const queue = this.#queues.get(name) ?? this.#openQueue(state)
      if (this.#appliedConfigs.get(name) !== state.config)
        this.open.reconfigure(queue, this.#configOf(state))
      this.#appliedConfigs.set(name, state.config)
      queue.engine.noteOptions(state.config)
      void queue.engine.polled(state, starts?.get(queue))
      if (this.#appliedRoutes.get(name) !== routes + shares) this.#applyRoutes(state)
      this.#schedules.polled(state)
    }
  }

  #removeHere(queue: PostgresQueue): void {
    const { name } = queue
    this.#queues.delete(name)
    this.#appliedConfigs.delete(name)
    this.#appliedRoutes.delete(name)
    this.#schedules.forget(name)
    this.open.remove(queue, () => this.open.end(queue))
  }

  #configOf({ config, name }: PostgresQueueState): QueueConfig {
    const stored = JSON.parse(config) as Record<string, unknown>
    return storedConfig(name, stored, this.open.config.queue, (problem) => this.#log.warn(problem))
  }

  #openQueue(state: PostgresQueueState): PostgresQueue {
    const { clusterId, env, messageBytesMax, observer } = this.#deps
    const { id, name, number } = state
    this.#appliedConfigs.set(name, state.config)
    const queue = new PostgresQueue({
      env,
      keyring: this.#deps.keyring,
      name,
      number,
      id,
      config: this.#configOf(state),
      clusterId,
      messageBytesMax,
      observer,
      store: this.#store,
      onDelivered: (consumer, messages) => this.#countDelivered(number, consumer, messages),
    })
    this.#queues.set(name, queue)
    this.#mustListConsumers = true
    this.open.add(queue)
    return queue
  }

  #applyRoutes({ name, routes, shares: shared }: PostgresQueueState): void {
    const guarantees = JSON.parse(routes) as Record<string, QueueMessageGuarantee>
    const shares = new Map(Object.entries(JSON.parse(shared) as Record<string, RouteShare>))
    this.#appliedRoutes.set(name, routes + shared)
    for (const { pattern } of this.open.routes.of(name))
      if (!Object.hasOwn(guarantees, pattern)) this.open.routes.remove(pattern, name)
    for (const [pattern, guarantee] of Object.entries(guarantees)) {
      try {
        this.#routeHere(name, { pattern, guarantee, share: shares.get(pattern) })
      } catch (error) {
        this.#log.warn(
          `topic not routed here pattern=${pattern} queue=${name}: ${errorLine(error)}`,
        )
      }
    }
  }

  #routeHere(name: string, { guarantee: given, pattern, share }: RouteInit): void {
    const guarantee = checkGuarantee(name, given ?? 'at_least_once')
    this.open.routes.add(name, { pattern, guarantee, share })
  }

  readonly #awaitedQueues = (): number[] =>
    [...this.#queues.values()].filter(({ engine }) => engine.isAwaited).map(({ number }) => number)

  #numbered(number: number): PostgresQueue | undefined {
    for (const queue of this.#queues.values()) if (queue.number === number) return queue
    return undefined
  }

  // --- delivery counts ---

  #countDelivered(number: number, consumer: string, messages: number): void {
    const counts = this.#delivered.get(number) ?? new Map<string, number>()
    const name = counts.has(consumer) || counts.size < CONSUMERS_COUNTED ? consumer : 'others'
    this.#delivered.set(number, counts.set(name, (counts.get(name) ?? 0) + messages))
  }

  /**
   * Writes this node's delivery counts to the store, and reads those of the other nodes.
   * @param mayHaveChanged False if the stored counts are known to be the same as before.
   */
  async #reportDeliveries(mayHaveChanged: boolean): Promise<void> {
    const counted = this.#delivered
    this.#delivered = new Map()
    const reported = this.#store.isPassive ? [] : [...this.#queues.values()]
    const deliveries = reported.flatMap(({ engine, number }) =>
      engine.deliveryCounts(counted.get(number)),
    )
    const isBusy = deliveries.length > 0 || this.#hasDeliveries
    if (!mayHaveChanged && !isBusy && !this.#mustListConsumers) return
    try {
      const listed = await this.#store.recordDeliveries(deliveries)
      const services = Map.groupBy(listed, ({ queue }) => queue)
      this.#mustListConsumers = listed.some(({ inFlight }) => inFlight > 0)
      for (const queue of this.#queues.values())
        queue.engine.noteServices(services.get(queue.number) ?? [])
    } catch {
      this.#mustListConsumers = true
      for (const { consumer, queue, taken } of deliveries)
        this.#countDelivered(queue, consumer, taken)
    }
  }
}

/** @throws {SharedQueueError} If the options are not possible in PostgreSQL. */
function checkPostgresConfig(name: string, config: QueueConfig): void {
  if (config.hold_without_subscribers) return
  throw new SharedQueueError(
    `queue ${name}: hold_without_subscribers cannot be false in PostgreSQL, where subscribers of other nodes may want a message`,
  )
}
