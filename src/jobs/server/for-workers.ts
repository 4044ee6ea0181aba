/**
 * The queue system for a worker that has only the database. It has the engine, the job service and
 * the background work of a node, but no fabric.
 */

import type { Env } from '../../core/base/index.ts'
import type { WorkTable } from '../../core/telemetry/index.ts'
import type { Keyring } from '../encryption/index.ts'
import type {
  PostgresClaim,
  PostgresQueueState,
  PostgresQueueStorage,
  ServedQueueNames,
} from '../storage/index.ts'
import { EVENTS_QUEUE, LIMITS_QUEUE, type QueueConfig, type QueueDeclared } from '../wire/index.ts'
import { DeploymentSession } from './deployments/deployment-session.ts'
import type { OwnDeployment } from './deployments/own-deployment.ts'
import { databaseErasureHost } from './erasure/erasure-host.ts'
import { ORDERS } from './erasure/erasure-order.ts'
import { Erasures } from './erasure/erasures.ts'
import { EVENTS_CONFIG, EventDispatcher } from './events/event-dispatcher.ts'
import { QUEUES_PRESETS } from './front/config.ts'
import { createQueueMeter } from './front/counts/observer.ts'
import { TooManyQueuesError } from './front/errors.ts'
import { FRAME_BYTES_MAX, roomWithin } from './front/frame-room.ts'
import { failureLimitsOf } from './front/jobs/failure-limits.ts'
import { outcomeLimitsOf } from './front/jobs/job-store.ts'
import { MISSING_MS_MAX } from './jobs/job-dependencies.ts'
import { NodeLimits } from './limits/node-limits.ts'
import {
  changesBetween,
  isUnchanged,
  updatedConfig,
  withDeclaredDefaults,
} from './registry/option-changes.ts'
import { PostgresCatalog } from './registry/postgres-catalog.ts'
import { QueueAccess } from './registry/queue-access.ts'
import { QueueRegistry } from './registry/queue-registry.ts'
import { type KnownRetention, SharedRetention } from './registry/shared-retention.ts'
import { consumerOperations } from './service/consumer-operations.ts'
import { eventOperation } from './service/event-operation.ts'
import { JobService } from './service/job-service.ts'
import { limitOperations } from './service/limit-operations.ts'
import { operation } from './service/operation.ts'
import { triggerOperation } from './service/trigger-operation.ts'

export { queueFindings, storedFacts } from './diagnosis/stored-findings.ts'

export interface WorkerQueuesInit {
  readonly env: Env
  readonly storage: PostgresQueueStorage
  readonly work: WorkTable
  readonly keyring?: Keyring | undefined
  readonly clusterId: string
  readonly own: OwnDeployment
  /** See `WorkerCall.isSetUp`. */
  readonly isSetUp?: boolean | undefined
  /** It stands in place of a node's id. */
  readonly name: string
  readonly jobOutcomeSeconds?: number | undefined
  readonly jobOutcomesMax?: number | undefined
  /**
   * It outlasts the session, so that results which the nodes keep longer are no work that is due.
   */
  readonly knownRetention?: KnownRetention | undefined
  /**
   * The options that earlier sessions of this worker have declared, as JSON by queue. Declaring
   * them again would undo what an operator or a newer release has changed since.
   */
  readonly declared?: Map<string, string> | undefined
}

/** The time limit of a call to the service. It is that of a node with default settings. */
export const CALL_MS = 30_000
/** Within this time, a blocked job asks for a missing queue again. */
const DEPENDENCY_RETRY_MS = 10_000
/** An erasure counts as work that is due this soon, so that the session lasts until its end. */
const ERASURE_POLL_MS = 100
/** Nothing is published here, so the topic routes of queues are left to the nodes. */
const NO_TOPICS = { subscribe: () => ({ ok: true }) as const, unsubscribe: () => true }
/** Only the HTTP API of a node shows timelines. */
const NO_EVENTS = { answered() {}, report: () => '' }

export class WorkerQueues {
  readonly service: JobService
  readonly dispatcher: EventDispatcher
  readonly deployments: DeploymentSession
  readonly #storage: PostgresQueueStorage
  readonly #catalog: PostgresCatalog
  readonly #retention: SharedRetention
  readonly #queues: QueueRegistry
  readonly #access: QueueAccess
  readonly #limits: NodeLimits
  readonly #erasures: Erasures
  readonly #clock: Env['clock']
  /** The monotonic time from which the missing queues of dependencies count as lost. */
  #queuesLostMs = Number.NEGATIVE_INFINITY
  /** Set between {@link load} and {@link start}, when the queues have only just been listed. */
  #isJustLoaded = false

  constructor(init: WorkerQueuesInit) {
    const { clusterId, env, declared, keyring, name, own, work } = init
    const storage = () => init.storage
    const host = {
      env,
      settings: { clusterId, clientMessageBytesMax: FRAME_BYTES_MAX },
      nodeId: () => name,
    }
    const observer = createQueueMeter({
      clock: env.clock,
      events: NO_EVENTS,
      work,
      systemName: name,
      subscriptions: () => 0,
      waiting: () => this.#queues.depth(),
    })
    const written = { seconds: init.jobOutcomeSeconds, countMax: init.jobOutcomesMax }
    const retention = new SharedRetention('workers', written, init.knownRetention)
    this.#retention = retention
    const messageBytesMax = roomWithin(FRAME_BYTES_MAX)
    this.#storage = init.storage
    this.#clock = env.clock
    this.#catalog = new PostgresCatalog(
      {
        ...host,
        clusterId,
        exchange: NO_TOPICS,
        keyring,
        messageBytesMax,
        observer,
        retention,
        storage,
      },
      { ...QUEUES_PRESETS.standard, outcomes: retention.settings },
    )
    this.#queues = new QueueRegistry(this.#catalog)
    this.#access = new QueueAccess(host, this.#queues)
    const deps = { host, queues: this.#queues, meters: observer.meters }
    this.service = new JobService(deps, this.#access, {
      isQueueLost: (queue) => this.#isLost(queue),
    })
    this.#limits = new NodeLimits({
      env,
      work,
      storage,
      signal: (signal) => this.service.call('queue_job_signal', signal, { timeoutMs: CALL_MS }),
      declareQueue: () => this.#declare(LIMITS_QUEUE, {}),
    })
    this.#erasures = new Erasures({
      env,
      access: this.#access,
      queues: this.#queues,
      jobs: this.service.jobs,
      host: databaseErasureHost(env, init.storage.shared, {
        clusterId,
        leaveLimit: (limit, ticket) => this.#limits.ask({ name: limit }, { to: 'leave', ticket }),
      }),
    })
    const queues = this.#queues
    const keys = () => init.storage.shared.clusterKeys
    const store = init.storage.shared
    const { isSetUp } = init
    const deployments = new DeploymentSession({ declared, env, isSetUp, own, queues, store })
    this.deployments = deployments
    this.service.triggers.own = own
    const declareEvents = () => queues.create(EVENTS_QUEUE, EVENTS_CONFIG)
    this.dispatcher = new EventDispatcher({
      env,
      access: this.#access,
      queues,
      service: this.service,
      keys,
    })
    this.service.add([
      eventOperation(env, this.#access, this.service.triggers, declareEvents),
      triggerOperation(this.#access, deployments, declareEvents),
      ...consumerOperations(this.#access, {
        ...deps,
        screen: (...given) => deployments.screen(...given),
      }),
      ...limitOperations(this.#access, this.#limits),
      operation('queue_declare', async ({ config, queue_name: queue }): Promise<QueueDeclared> => {
        // A queue that was deleted and created again has another number.
        const stamp = () => JSON.stringify([this.#catalog.get(queue)?.number, config])
        const mark = () => queues.get(queue)?.config.triggers && { has_triggers: true as const }
        if (init.declared?.get(queue) === stamp() && this.#access.isListed(queue))
          return { status: 'unchanged', changes: {}, ...this.#access.here(), ...mark() }
        const answer = await this.#declare(queue, config ?? {})
        if (mark()) await queues.requireEncryption(EVENTS_QUEUE)
        if (answer.status !== 'deferred') init.declared?.set(queue, stamp())
        return { ...answer, ...mark() }
      }),
    ])
  }

  /** Lets workflows and consumers be declared before {@link start}, without further look-ups. */
  load(): void {
    this.#catalog.load()
    this.#isJustLoaded = true
  }

  /**
   * Returns whether the list of queues, which the storage has read when it was opened, already
   * shows something to do for a worker of these queues.
   */
  hasFoundWork(names: readonly string[]): boolean {
    const { found } = this.#storage
    const served = new Set([...names, EVENTS_QUEUE])
    const listed = new Set(found.map(({ name }) => name))
    return (
      names.some((name) => !listed.has(name)) ||
      found.some((state) => needsUpkeep(state) || (served.has(state.name) && hasReady(state)))
    )
  }

  /**
   * Like {@link nextDueInMs}, for a session that has not started and has found no work so far.
   * Resolves with 0 if the background work would have something to do.
   */
  idleForMs(served: ServedQueueNames): Promise<number> {
    const queues = this.#queues.list().flatMap(({ name }) => this.#catalog.get(name) ?? [])
    const retention = queues.map(({ config, name, number }) => {
      const limits = outcomeLimitsOf(config, this.#retention.settings)
      const { countMax, seconds } = limits
      return {
        queue: number,
        countMax,
        seconds,
        ofFailures: failureLimitsOf({ config, name }, limits),
      }
    })
    return this.#storage.shared.idleCheck.idleForMs({
      ...served,
      consumed: [...served.consumed, EVENTS_QUEUE],
      erasures: ORDERS,
      keepsLimits: this.#access.isListed(LIMITS_QUEUE),
      acceptedSeconds: this.#retention.acceptedSeconds,
      retention,
    })
  }

  /**
   * Begins the background work. It prunes at once, because a session may not last until the timer
   * for that.
   */
  start(): void {
    this.#isJustLoaded = false
    this.#queues.restore()
    this.service.jobs.start()
    this.#erasures.start()
    this.dispatcher.start()
    this.#limits.start(this.#queues)
    void Promise.allSettled([this.#storage.shared.prune(), this.#limits.nextRoundInMs([])])
  }

  /** Creates a queue with the default options, unless it exists. */
  async create(name: string): Promise<void> {
    if (!this.#access.isListed(name)) await this.#access.create(name)
    await this.#queues.requireEncryption(name)
  }

  /**
   * Finds the jobs that other processes have blocked, and begins to release them. With `all`, it
   * also searches for deadlocks, and for failed jobs whose dependency has been retried.
   */
  async catchUp(names: readonly string[], what: 'all' | 'releases'): Promise<void> {
    await this.#catalog.findBlocked(names)
    if (what === 'releases') return
    await this.#catalog.reload()
    const queues = names.flatMap((name) => this.#catalog.get(name) ?? [])
    await Promise.all(queues.map((queue) => this.service.jobs.sweepNow(queue)))
  }

  /** Looks for new work now. Behind a pooler, no notification tells of it. */
  wake(): void {
    for (const { name } of this.#queues.list())
      this.#catalog.get(name)?.engine.wakeUps.wakeThisNode()
  }

  /** Resolves with infinity if only a new message, job or signal can bring further work. */
  async nextDueInMs(served: ServedQueueNames): Promise<number> {
    const times = [
      this.#storage.shared.nextDueInMs({ ...served, consumed: [...served.consumed, EVENTS_QUEUE] }),
      this.#limits.nextRoundInMs(served.consumed),
    ]
    const inMs = Math.min(
      ...(await Promise.all(times)),
      ...(this.#erasures.isResuming ? [ERASURE_POLL_MS] : []),
    )
    const lostInMs = this.#queuesLostMs - this.#clock.monotonic()
    return lostInMs > -DEPENDENCY_RETRY_MS ? Math.min(inMs, lostInMs) : inMs
  }

  /** Lets the failure of this delivery use no retry. Resolves with false if that has not worked. */
  async excuse(name: string, claim: PostgresClaim): Promise<boolean> {
    const queue = this.#catalog.get(name)
    return (
      queue !== undefined && this.#storage.shared.excuse(queue.number, claim).catch(() => false)
    )
  }

  close(): void {
    this.#erasures.close()
    this.dispatcher.stop()
    this.service.jobs.close()
    this.#limits.close()
    this.#queues.close()
  }

  /**
   * A node may reach the queue outside the database, so it is left to nodes while there are any.
   */
  async #isLost(name: string): Promise<boolean> {
    await this.#catalog.reload()
    if (this.#access.isListed(name)) return false
    const leftMs = MISSING_MS_MAX - (await this.#storage.shared.withoutNodesForMs())
    this.#queuesLostMs = leftMs > 0 ? this.#clock.monotonic() + leftMs : Number.NEGATIVE_INFINITY
    return leftMs <= 0
  }

  async #declare(name: string, given: Partial<QueueConfig>): Promise<QueueDeclared> {
    const queues = this.#queues
    const here = this.#access.here()
    const known = queues.get(name)?.config
    // Until the swap, another deployment was free to change the options that the list has.
    if (known !== undefined && this.#isJustLoaded && !this.deployments.hasSwapped) {
      const declared = this.#catalog.open.withEncryptionDefault(given, known)
      const wanted = updatedConfig(name, withDeclaredDefaults(declared, known), known)
      if (isUnchanged(changesBetween(known, wanted)))
        return { status: 'unchanged', changes: {}, ...here }
    }
    if (known === undefined && (await queues.create(name, withDeclaredDefaults(given))))
      return { status: 'created', changes: {}, ...here }
    const changes = await queues.update(name, (now) => withDeclaredDefaults(given, now))
    if (changes !== undefined)
      return { status: isUnchanged(changes) ? 'unchanged' : 'updated', changes, ...here }
    const { length } = queues.list()
    if (length >= QUEUES_PRESETS.standard.queuesMax)
      throw new TooManyQueuesError(name, `the cluster has ${length} queues`)
    return {
      status: 'deferred',
      changes: {},
      reason: 'the queue was deleted at the same moment',
      ...here,
    }
  }
}

/** A flag that the poll has left out counts as set. */
function needsUpkeep(state: PostgresQueueState): boolean {
  const { hasCancelling, hasPromotions, hasSlotChanges, hasSuperseded, hasTimeouts, hasWakes } =
    state
  const flags = [hasCancelling, hasPromotions, hasSlotChanges, hasSuperseded, hasTimeouts, hasWakes]
  return flags.some((flag) => flag !== false)
}

function hasReady({ delayed, isPaused, waiting }: PostgresQueueState): boolean {
  return !isPaused && waiting > delayed
}
