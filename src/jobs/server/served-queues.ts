/**
 * The components that a node has once its queues are turned on. This module and its imports are
 * loaded only for the first such node of a process, so that other nodes start faster.
 */

import type { SystemFunction, SystemHost, SystemMeter } from '../../cluster/contract/index.ts'
import type { Cancel } from '../../core/base/index.ts'
import type { Caller } from '../../core/rpc/index.ts'
import { PolledLevels } from '../../core/telemetry/index.ts'
import type { ResourceReading } from '../../core/wire/index.ts'
import type { PostgresQueueStorage, QueueStorage } from '../storage/index.ts'
import type { QueueSendResult } from '../wire/index.ts'
import { BlockedRuns } from './diagnosis/blocked-runs.ts'
import { ConsumerWatch } from './diagnosis/consumer-watch.ts'
import { encryptionFactsOf } from './diagnosis/encryption-doctor.ts'
import { faultsOf, type QueueFault } from './diagnosis/faults.ts'
import { queueLevels, type RunWatchers } from './diagnosis/open-levels.ts'
import { StoredAbsences } from './diagnosis/stored-absences.ts'
import { StuckLines } from './diagnosis/stuck-lines.ts'
import { WaitingSiblings } from './diagnosis/waiting-siblings.ts'
import { createCatalog, isShared } from './engine-choice.ts'
import type { Erasures } from './erasure/erasures.ts'
import type { EventDispatcher } from './events/event-dispatcher.ts'
import { LaneLines } from './events/lane-lines.ts'
import type { KnownConsumer } from './front/counts/known-consumer.ts'
import { measuredSend } from './front/counts/measured-sends.ts'
import { createQueueMeter } from './front/counts/observer.ts'
import { roomWithin } from './front/frame-room.ts'
import type { MaybePromise } from './front/intake.ts'
import type { Queue } from './front/queue.ts'
import type { QueueObserver } from './front/queue-state.ts'
import { queueStorageOf } from './front/queue-storage.ts'
import type { ClusterDeclaration } from './functions/declarations/cluster-declaration.ts'
import { queueFunctions } from './functions/queue-functions.ts'
import type { NodeJobs } from './jobs/node-jobs.ts'
import { StoredWaits } from './jobs/stored-waits.ts'
import type { NodeLimits } from './limits/node-limits.ts'
import { requireEncryptionOfAll } from './registry/encryption-default.ts'
import type { LocalCatalog } from './registry/local-catalog.ts'
import { QueueRegistry } from './registry/queue-registry.ts'
import { FabricQueues } from './remote/fabric-queues.ts'
import { MergeClaims } from './remote/merging/claims.ts'
import { QueueMerging } from './remote/merging/merging.ts'
import { TransferredMessages } from './remote/merging/transferred-messages.ts'
import { followingQueue } from './remote/moved-subscriptions.ts'
import { RemoteCreations } from './remote/remote-creations.ts'
import type { JobService } from './service/job-service.ts'
import { factsOfQueue, queueFacts, returnedQueues } from './serving/facts.ts'
import type { JoinedQueues } from './serving/joined-queues.ts'
import type { QueueApi } from './serving/queue-api.ts'
import { QueueOffers } from './serving/queue-offers.ts'

/** The size limit of one batch in a merge, so that the link stays free for other traffic. */
const MOVED_BYTES_MAX = 256 * 1024

export class ServedQueues implements QueueApi {
  readonly #host: SystemHost
  readonly registry: QueueRegistry
  readonly local: LocalCatalog | undefined
  readonly anywhere: FabricQueues
  /** Undefined if the node takes no measurements. */
  readonly meter: (QueueObserver & SystemMeter) | undefined
  readonly functions: readonly SystemFunction[]
  readonly service: JobService
  readonly erasures: Erasures
  readonly declaration: ClusterDeclaration
  readonly offers: QueueOffers
  /** Undefined if the queues are in PostgreSQL, where no two can have the same name. */
  readonly claims: MergeClaims | undefined
  readonly #jobs: NodeJobs
  readonly #limits: NodeLimits
  readonly #dispatcher: EventDispatcher
  readonly #runWatchers: RunWatchers
  /** Set by `join`. */
  #joined: JoinedQueues | undefined
  /** Set by `join`, unless the queues are in PostgreSQL. */
  merging: QueueMerging | undefined
  /** Set by `start`, if the node takes measurements. */
  #watch: ConsumerWatch | undefined
  /** A passive node has this in place of the watch. */
  #absences: StoredAbsences | undefined
  #calledQueues: ReadonlySet<string> = new Set()
  readonly #troubles: Pick<ConsumerWatch, 'of'> = {
    of: (queue) => ({
      ...(this.#watch ?? this.#absences)?.of(queue),
      ...(this.#calledQueues.has(queue.name) && { has_called_worker: true }),
    }),
  }
  #stopWaits: Cancel | undefined
  #levels: PolledLevels | undefined

  constructor(host: SystemHost) {
    const { env, events, settings, work } = host
    const claims = isShared(settings) ? undefined : new MergeClaims(env, () => this.storage())
    this.#host = host
    this.claims = claims
    this.meter =
      events &&
      work &&
      createQueueMeter({
        clock: env.clock,
        events,
        work,
        refusals: host.refusals,
        systemName: settings.name,
        subscriptions: () => this.registry.totals().active_subscriptions,
        waiting: () => this.registry.depth(),
      })
    const catalog = createCatalog(host, this.meter)
    const queues = new QueueRegistry(catalog)
    this.registry = queues
    this.local = isShared(settings) ? undefined : (catalog as LocalCatalog)
    this.anywhere = new FabricQueues(
      queues,
      settings.clusterId,
      host.refusesQueues ? new RemoteCreations(host) : undefined,
    )
    work?.addResources(() => queues.list().flatMap(capacityOf))
    work?.erasures.onErased((erased) => {
      this.meter?.meters?.causes.eraseErrors(erased)
      for (const queue of queues.list()) {
        queue.outcomes.eraseErrors(erased)
        erased.eraseIn(queue.deadByError())
      }
    })
    this.offers = new QueueOffers(settings, this, claims)
    const { declaration, dispatcher, erasures, functions, limits, service } = queueFunctions({
      host,
      queues,
      anywhere: this.anywhere,
      meters: this.meter?.meters,
      joined: () => this.#joined,
      claims,
      asked: (...consumer) => this.#watch?.asked(...consumer),
    })
    this.functions = functions
    this.service = service
    this.erasures = erasures
    this.declaration = declaration
    this.#jobs = service.jobs
    this.#runWatchers = {
      blocked: new BlockedRuns(env.clock),
      lines: new StuckLines(host),
      siblings: new WaitingSiblings(env.clock, this.#jobs),
    }
    this.#limits = limits
    this.#dispatcher = dispatcher
  }

  get(name: string): Queue | undefined {
    return this.registry.get(name)
  }

  list(): readonly Queue[] {
    return this.registry.list()
  }

  asked(queue: string): readonly KnownConsumer[] {
    return this.#watch?.consumers(queue) ?? []
  }

  faultsOf(queue: Queue): readonly QueueFault[] {
    return faultsOf(factsOfQueue(queue, this.#troubles))
  }

  noteCalledWorkers(queues: ReadonlySet<string>): void {
    this.#calledQueues = queues
  }

  get sendsTestEvents(): boolean {
    return this.#host.settings.development || this.#absences !== undefined
  }

  get outputs(): NodeJobs['outputs'] {
    return this.#jobs.outputs
  }

  async retryJob(queue: Queue, id: string): Promise<boolean> {
    return (await this.#jobs.retry(queue, id)).retried
  }

  measured<T extends MaybePromise<QueueSendResult>>(queue: string, send: () => T): T {
    const meters = this.meter?.meters
    if (meters === undefined) return send()
    const about = { queue: String(queue), origin: this.#host.ownOrigin?.() }
    return measuredSend(meters, this.#host.env.clock, about, send)
  }

  /** Returns the node's storage if its queues survive a restart. */
  storage(): QueueStorage | undefined {
    const storage = queueStorageOf(this.#host)
    return (storage?.cluster ?? storage)?.isDurable === true ? storage : undefined
  }

  /** Connects the queues to the fabric. The stored queues must already have been restored. */
  join(joined: JoinedQueues): void {
    const { claims, offers } = this
    this.#joined = joined
    this.anywhere.connect(joined)
    offers.connect(joined.fabric.announcer)
    this.merging = this.#createMerging(joined)
    this.registry.observe({
      created: (queue) => offers.created(queue),
      updated: (queue) => offers.announce(queue),
      removed: (queue) => {
        this.merging?.removed(queue)
        const isMerged = this.local?.has(queue) === true
        joined.absent.noteWithdrawal(queue.name, isMerged)
        // A queue that is being merged needs its claim until its last message has left.
        if (!isMerged) claims?.drop(queue.name).catch(() => {})
        offers.withdraw(queue)
      },
    })
  }

  start(): void {
    const { env, events, nodeId, storage, work } = this.#host
    this.#jobs.start()
    this.erasures.start()
    this.#dispatcher.start()
    this.#limits.start(this.registry)
    if (events === undefined) return
    const claims = this.local
      ? undefined
      : (storage() as PostgresQueueStorage).shared.openWork.claims
    this.#levels =
      work && new PolledLevels(env, work, queueLevels(this.registry, claims, this.#runWatchers))
    const stored = { queues: this.registry, limits: this.#limits }
    this.#stopWaits = work?.waits.add(new StoredWaits({ ...stored, isShared: !this.local }))
    this.#watch = new ConsumerWatch({
      clock: env.clock,
      timers: env.timers,
      queues: () => this.list(),
      nodeId,
      placeOf: (caller) => this.#placeOf(caller),
      looked: (queue) => this.offers.review(queue),
    })
  }

  requireEncryption(): Promise<unknown> | undefined {
    return requireEncryptionOfAll(this.#host.env, this.registry)
  }

  /** Starts a passive node, and resolves once it has the facts. Rejects with `StorageError`. */
  async startPassive({ shared }: PostgresQueueStorage): Promise<void> {
    const { env, work } = this.#host
    const absences = new StoredAbsences()
    const open = queueLevels(this.registry, undefined, this.#runWatchers)
    const levels = async () => {
      const looks = [absences.look(this.list(), shared), this.#limits.look()]
      return (await Promise.all([open.levels(), ...looks]))[0]
    }
    this.#absences = absences
    await levels()
    this.#levels = work && new PolledLevels(env, work, { ...open, levels })
    const stored = { queues: this.registry, limits: this.#limits, isShared: true }
    this.#stopWaits = work?.waits.add(new StoredWaits(stored))
  }

  finishWork(): Promise<unknown> | undefined {
    return this.#dispatcher.finish()
  }

  drain(): void {
    this.#stopWaits?.()
    this.#levels?.close()
    this.erasures.close()
    this.#dispatcher.stop()
    this.#jobs.close()
    this.#limits.close()
    this.registry.close()
  }

  stop(): void {
    this.service.close()
    this.#watch?.stop()
    this.merging?.close()
  }

  facts(): Readonly<Record<string, unknown>> {
    const queues = this.registry.list()
    return {
      queues: queueFacts(queues, this.#troubles),
      divided_queues: this.merging?.divided() ?? [],
      held_queues: this.merging?.held() ?? [],
      ...(this.claims && { set_aside_queues: this.merging?.aside.list() ?? [] }),
      returned_queues: returnedQueues(queues, this.claims),
      ...this.#limits.facts,
      ...this.#runWatchers.blocked.facts(),
      ...this.#runWatchers.lines.facts(),
      ...this.#runWatchers.siblings.facts(),
      // A key that a passive node lacks holds up no work.
      ...(this.#absences === undefined && encryptionFactsOf(queues)),
      ...this.#dispatcher.watch.facts(),
      ...this.#jobs.failingHooks.facts(),
    }
  }

  #createMerging(joined: JoinedQueues): QueueMerging | undefined {
    const { claims, local } = this
    if (local === undefined || claims === undefined) return undefined
    const { env, settings } = this.#host
    const { clusterId } = settings
    const log = env.log.scope('queue.manager')
    const deps = {
      env,
      fabric: joined.fabric,
      queues: local,
      claims,
      laneLines: () => new LaneLines(env.clock, this.erasures.host.keys()),
      ask: joined.ask,
      announce: (queue: Queue) => this.offers.announce(queue),
      follow: (queue: string) =>
        followingQueue(queue, clusterId, joined.federation.subscriptions, log),
      bytesMax: Math.min(MOVED_BYTES_MAX, roomWithin(settings.peerMessageBytesMax)),
    }
    const taken = new TransferredMessages(env.clock, () => this.storage())
    return new QueueMerging(deps, clusterId, taken, joined.absent)
  }

  /** Returns the node to which a consumer is connected, and the address of the consumer's host. */
  #placeOf({ connectionId: id, remote }: Caller): { node: string; address: string } {
    if (this.#joined?.fabric.links.isConnected(id) === true) return { node: id, address: '' }
    return { node: this.#host.nodeId(), address: id === '' ? '' : remote.replace(/:\d+$/, '') }
  }
}

function capacityOf(queue: Queue): ResourceReading[] {
  const { config, name } = queue
  const used = queue.statistics().current_queue_size
  const reading = {
    resource: 'queue_capacity',
    name,
    used,
    limit: config.max_size,
    setting: 'max_size',
  }
  return used === 0 ? [] : [reading]
}
