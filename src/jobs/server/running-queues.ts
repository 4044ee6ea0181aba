/**
 * The queue system of a running node. Every node forwards the queue messages of other nodes. Its
 * own queues are turned on by the setting `enable_default_queue`, or else by the first declaration.
 */

import type {
  FabricHost,
  FabricPart,
  System,
  SystemFunction,
  SystemHost,
  SystemMeter,
  Unfinished,
} from '../../cluster/contract/index.ts'
import { NoStorageError, thrownClassOf } from '../../core/wire/index.ts'
import type { PostgresQueueStorage } from '../storage/index.ts'
import {
  type EngineSettings,
  isEngineLoaded,
  isShared,
  keyringOf,
  loadEngine,
} from './engine-choice.ts'
import type { ClusterDeclaration } from './functions/declarations/cluster-declaration.ts'
import { CreatorChoice } from './functions/declarations/creator-choice.ts'
import { type DeclaringNode, declareFunction } from './functions/declarations/declare-function.ts'
import { StandingDeclarations } from './functions/declarations/standing-declarations.ts'
import type { ServedQueues } from './served-queues.ts'
import { absentQueues } from './serving/facts.ts'
import { JoinedQueues } from './serving/joined-queues.ts'
import type { QueueSystemSnapshot } from './serving/metrics.ts'
import type { QueueApi } from './serving/queue-api.ts'

/** This key of the SQLite storage exists once a declaration has turned the node's queues on. */
const TURNED_ON = ['queue.storage', 'turned_on'] as const
const NO_FACTS = { queues: [], divided_queues: [], held_queues: [], returned_queues: [] }

let loaded: typeof ServedQueues | undefined

/** Loads the code of a node's own queues. */
export async function loadOwnQueues(settings?: EngineSettings): Promise<typeof ServedQueues> {
  await loadEngine(settings)
  loaded ??= (await import('./served-queues.ts')).ServedQueues
  return loaded
}

export class RunningQueues implements System<QueueApi, QueueSystemSnapshot>, DeclaringNode {
  readonly host: SystemHost
  readonly standing: StandingDeclarations
  readonly creators: CreatorChoice
  /** Set once the node has started. */
  fabric: FabricHost | undefined
  readonly #declareFunctions: readonly SystemFunction[]
  /** Undefined while the node's queues are off. */
  #served: ServedQueues | undefined
  #turningOn: Promise<ServedQueues> | undefined
  /** Set by `join`. */
  #joined: JoinedQueues | undefined
  #isOut = false
  #isDrained = false

  readonly offers = { queues: () => this.#served?.offers.list() ?? [] }

  constructor(host: SystemHost) {
    const { clusterId, enableDefaultQueue } = host.settings
    this.host = host
    this.creators = new CreatorChoice(host.env.clock, clusterId)
    this.standing = new StandingDeclarations({
      env: host.env,
      clusterId,
      declare: (name, config) =>
        host.call('queue_declare', { queue_name: name, config }).catch((error: unknown) => {
          // A function's error arrives as an `RpcError`, but `start()` rejects with the refusal.
          if (thrownClassOf(error) === 'NoStorageError') throw new NoStorageError(`queue '${name}'`)
          throw error
        }),
    })
    const isForbidden = !enableDefaultQueue && host.isGiven('enable_default_queue')
    this.#declareFunctions = isForbidden ? [] : [declareFunction(this)]
    if (enableDefaultQueue && loaded !== undefined) this.#served = new loaded(host)
  }

  get api(): QueueApi | undefined {
    return this.#served
  }

  get meter(): SystemMeter | undefined {
    return this.#served?.meter
  }

  get functions(): readonly SystemFunction[] {
    return [...this.#declareFunctions, ...(this.#served?.functions ?? [])]
  }

  get isOn(): boolean {
    return this.#served !== undefined
  }

  restore(): void | Promise<void> {
    if (this.#served !== undefined) return this.#served.claims?.restore()
    if (isShared(this.host.settings) || this.#declareFunctions.length === 0) return undefined
    return this.host.storage()?.isDurable === true ? this.#resume() : undefined
  }

  /**
   * Turns the queues on if an earlier run did. They are then part of the node's first announcement.
   * Other nodes would otherwise conclude that the node has come back without them.
   */
  async #resume(): Promise<void> {
    const nowMs = this.host.env.clock.wall() * 1000
    if ((await this.host.storage()?.keys.get(...TURNED_ON, nowMs)) !== undefined)
      await this.turnOn()
  }

  join(fabric: FabricHost): FabricPart {
    this.#served?.registry.restore()
    const joined = new JoinedQueues(this.host, fabric, () => this.#served)
    this.#joined = joined
    this.#served?.join(joined)
    return joined.part()
  }

  async start(): Promise<void> {
    const joined = this.#joined as JoinedQueues
    await Promise.all([joined.absent.restore(), joined.ownNames.restore()])
    const storage = this.host.storage()
    if (storage?.passive) await this.#served?.startPassive(storage as PostgresQueueStorage)
    else this.#served?.start()
    const requiring = storage?.passive ? undefined : this.#served?.requireEncryption()
    if (requiring !== undefined) await requiring
    this.fabric = joined.fabric
    const declaring = this.standing.start(joined.fabric)
    if (declaring !== undefined) await declaring
  }

  async turnOn(): Promise<ClusterDeclaration> {
    if (this.#turningOn === undefined && this.#served !== undefined) return this.#served.declaration
    this.#turningOn ??= this.#serve().finally(() => {
      this.#turningOn = undefined
    })
    return (await this.#turningOn).declaration
  }

  /** Runs the node's queues through the startup steps that the node has already completed. */
  async #serve(): Promise<ServedQueues> {
    const { host } = this
    const ready = isEngineLoaded(host.settings) ? loaded : undefined
    const served = new (ready ?? (await loadOwnQueues(host.settings)))(host)
    await served.claims?.restore()
    if (this.fabric !== undefined && served.claims !== undefined)
      await served.storage()?.keys.put(...TURNED_ON, 'true', null)
    if (this.#isDrained) throw new Error('the node is stopping')
    const joined = this.#joined
    if (joined !== undefined) served.registry.restore()
    this.#served = served
    if (joined !== undefined) {
      joined.federation.serveOwnQueues()
      served.join(joined)
      served.offers.takeOut(this.#isOut)
      served.start()
      joined.fabric.announcer.changed('queues')
      joined.fabric.announcer.changed('nodes')
    }
    host.turnedOn(this)
    await joined?.absent.restore()
    if (joined !== undefined && !host.isPassive) await served.requireEncryption()
    return served
  }

  takeOut(isOut: boolean): void {
    this.#isOut = isOut
    this.#served?.offers.takeOut(isOut)
  }

  unfinished(): readonly Unfinished[] {
    return this.#served?.offers.unfinished() ?? []
  }

  finishWork(): Promise<unknown> | undefined {
    return this.#served?.finishWork()
  }

  drain(): void {
    this.#isDrained = true
    this.standing.close()
    this.#served?.drain()
  }

  stop(): void {
    this.#joined?.close()
    this.#served?.stop()
  }

  status(): Readonly<Record<string, unknown>> {
    return this.api === undefined ? {} : { queue_metrics: this.api.registry.totals() }
  }

  snapshot(): QueueSystemSnapshot {
    return {
      queues: this.api?.registry.snapshot(),
      federation: this.#joined?.federation.snapshot(),
      clusters: this.#joined?.clusters.snapshot(),
    }
  }

  facts(): Readonly<Record<string, unknown>> {
    const missed = this.#joined?.absent.missed() ?? []
    const absent = absentQueues(missed, this.api?.list() ?? [])
    return {
      ...(this.#served?.facts() ?? NO_FACTS),
      ...(keyringOf(this.host)?.current !== undefined && { encrypts: true }),
      ...(absent.length > 0 && { absent_queues: absent }),
    }
  }
}
