/** The queues of a running node, and how they join the fabric. */

import type { Caller } from '../../rpc/index.ts'
import type { NodeStorage } from '../../storage/index.ts'
import type { ResourceReading } from '../../wire/index.ts'
import type {
  FabricHost,
  FabricPart,
  System,
  SystemFunction,
  SystemHost,
  SystemMeter,
  Unfinished,
} from '../contract/index.ts'
import type { Queue } from './core/queue.ts'
import type { QueueObserver } from './core/queue-state.ts'
import type { NodeJobs } from './jobs/node-jobs.ts'
import { JoinedQueues } from './joined-queues.ts'
import type { NodeQueues } from './local/node-queues.ts'
import { Claims } from './merging/claims.ts'
import type { ConsumerWatch } from './observability/consumer-watch.ts'
import { factsOfQueue, queueFacts, returnedQueues } from './observability/facts.ts'
import { faultsOf } from './observability/faults.ts'
import type { QueueSystemSnapshot } from './observability/metrics.ts'
import type { OwnQueues } from './own-queues.ts'
import { QueueOffers } from './queue-offers.ts'

let loaded: OwnQueues | undefined

/** Loads the code of queues. A node that has some is created after it. */
export async function loadOwnQueues(): Promise<void> {
  loaded ??= (await import('./own-queues.ts')).ownQueues
}

export class RunningQueues implements System<NodeQueues, QueueSystemSnapshot> {
  readonly #host: SystemHost
  /** Undefined: this node has no queues, and only passes on messages. */
  readonly #own: OwnQueues | undefined
  readonly api: NodeQueues | undefined
  readonly meter: (QueueObserver & SystemMeter) | undefined
  readonly functions: readonly SystemFunction[] | undefined
  /** The same as `api`, but its sends are not measured. They are measured where they began. */
  readonly #queues: NodeQueues | undefined
  readonly #offers: QueueOffers
  /** Undefined: this node has no queues. */
  readonly #jobs: NodeJobs | undefined
  /** Undefined: this node has no queues, or shares them with others in a database. */
  readonly #claims: Claims | undefined
  /** Undefined before the start. */
  #joined: JoinedQueues | undefined
  /** Undefined before the start, and where nothing is measured. */
  #watch: ConsumerWatch | undefined

  readonly offers = { queues: () => this.#offers.list() }

  constructor(host: SystemHost) {
    const { env, events, settings } = host
    const { enableDefaultQueue: hasQueues, persistenceConfig } = settings
    const own = hasQueues ? loaded : undefined
    const storage = () => this.#storage()
    this.#host = host
    this.#own = own
    this.#claims =
      hasQueues && persistenceConfig?.mode !== 'postgres' ? new Claims(env, storage) : undefined
    this.meter =
      events &&
      own?.createQueueMeter({
        clock: env.clock,
        events,
        work: host.work,
        systemName: settings.name,
        subscriptions: () => this.api?.totals().active_subscriptions ?? 0,
        waiting: () => this.api?.depth() ?? 0,
      })
    const joined = () => this.#joined
    const queues = own?.createNodeQueues(
      host,
      this.meter,
      joined,
      {
        asked: (name) => this.#watch?.consumers(name) ?? [],
        faultsOf: (queue) => faultsOf(factsOfQueue(queue, this.#watch)),
      },
      this.#claims,
    )
    const meters = this.meter?.meters
    const origin = () => host.ownOrigin?.()
    this.#queues = queues
    this.api =
      (queues && meters && own?.withSendsMeasured(queues, meters, env.clock, origin)) ?? queues
    host.work?.addResources(() => (queues?.list() ?? []).flatMap(capacityOf))
    this.#offers = new QueueOffers(settings, queues, this.#claims)
    const served =
      queues &&
      own?.queueFunctions({
        host,
        queues,
        meters,
        joined,
        claims: this.#claims,
        asked: (...consumer) => this.#watch?.asked(...consumer),
      })
    this.functions = served?.functions
    this.#jobs = served?.jobs
  }

  restore(): void | Promise<void> {
    return this.#claims?.restore()
  }

  join(fabric: FabricHost): FabricPart {
    const queues = this.#queues
    const claims = this.#claims
    queues?.restore()
    this.#offers.connect(fabric.announcer)
    const joined = new JoinedQueues({
      host: this.#host,
      fabric,
      queues,
      own: this.#own,
      claims,
      offers: this.#offers,
      storage: () => this.#storage(),
    })
    this.#joined = joined
    queues?.observe({
      created: (queue) => this.#offers.created(queue),
      removed: (queue) => {
        joined.merging?.removed(queue)
        const isMerged = queues.moving?.has(queue) === true
        joined.absent.noteWithdrawal(queue.name, isMerged)
        // One that leaves needs it until its messages are gone.
        if (!isMerged) claims?.drop(queue.name).catch(() => {})
        this.#offers.withdraw(queue)
      },
    })
    return joined.part()
  }

  async start(): Promise<void> {
    const { env, events, nodeId } = this.#host
    const queues = this.api
    await this.#joined?.absent.restore()
    this.#jobs?.start()
    if (queues === undefined || events === undefined || this.#own === undefined) return
    this.#watch = new this.#own.ConsumerWatch({
      clock: env.clock,
      timers: env.timers,
      queues: queues.list,
      nodeId,
      placeOf: (caller) => this.#placeOf(caller),
      looked: (queue) => this.#offers.review(queue),
    })
  }

  takeOut(isOut: boolean): void {
    this.#offers.takeOut(isOut)
  }

  unfinished(): readonly Unfinished[] {
    return this.#offers.unfinished()
  }

  drain(): void {
    this.#jobs?.close()
    this.api?.close()
  }

  stop(): void {
    this.#watch?.stop()
    this.#joined?.close()
  }

  status(): Readonly<Record<string, unknown>> {
    return this.api === undefined ? {} : { queue_metrics: this.api.totals() }
  }

  snapshot(): QueueSystemSnapshot {
    return {
      queues: this.api?.snapshot(),
      federation: this.#joined?.federation.snapshot(),
      clusters: this.#joined?.clusters.snapshot(),
    }
  }

  facts(): Readonly<Record<string, unknown>> {
    const queues = this.api?.list() ?? []
    return {
      queues: queueFacts(queues, this.#watch),
      divided_queues: this.#joined?.merging?.divided() ?? [],
      held_queues: this.#joined?.merging?.held() ?? [],
      returned_queues: returnedQueues(queues, this.#claims),
    }
  }

  /**
   * The node to which a consumer is connected, as far as this one knows, and the address of its
   * machine.
   */
  #placeOf({ connectionId: id, remote }: Caller): { node: string; address: string } {
    if (this.#joined?.fabric.links.isConnected(id) === true) return { node: id, address: '' }
    return { node: this.#host.nodeId(), address: id === '' ? '' : remote.replace(/:\d+$/, '') }
  }

  #storage(): NodeStorage | undefined {
    const storage = this.#host.storage()
    return storage?.isDurable === true ? storage : undefined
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
