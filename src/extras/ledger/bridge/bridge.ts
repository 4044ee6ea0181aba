/**
 * Connects the ledger-backed queues of several hubs. Each hub has its own queue and chain, and one
 * DAO sets the policies for all of them.
 *
 * Everything runs in one process. The `deliver` option transports messages to the destination hub,
 * for example through a fabric queue or a call.
 */
import { type Env, type LogScope, withOwnMethods } from '../../../core/base/index.ts'
import { createGenesis } from '../chain/block.ts'
import { createChain } from '../chain/chain.ts'
import { createLedger, type Ledger } from '../chain/ledger.ts'
import { LedgerQueueError } from '../queue/errors.ts'
import { createLedgerQueue, type LedgerQueue } from '../queue/ledger-queue.ts'
import { type QueueMessage, type QueueMessageInit, queueMessage } from '../queue/message.ts'
import type { QueuePolicy } from '../queue/policy.ts'
import type { PolicySpec, QueueGovernance } from '../queue/queue-governance.ts'
import { coordinatorOf, type FederationRoute, type QueueHub, routeBetween } from './hub-path.ts'

export interface BridgeOptions {
  /**
   * Transports a message to its destination, and rejects if that fails. By default, messages stay
   * in the sending hub's queue.
   */
  readonly deliver?: ((message: QueueMessage, route: FederationRoute) => Promise<void>) | undefined
  /**
   * Opens the ledger for a hub. By default, each hub's chain is kept in memory and is lost when the
   * process exits.
   */
  readonly ledgerOf?: ((hub: QueueHub) => Promise<Ledger>) | undefined
}

export interface HubNumbers {
  readonly messages_routed: number
  readonly messages_failed: number
  readonly queue_depth: number
  /** The fraction of recent messages that were delivered, or 1 if there have been none. */
  readonly health_score: number
}

export interface RegionNumbers {
  readonly messages_delivered: number
  readonly average_hops: number
  /** The measured mean latency, or null if no message has been transported. */
  readonly average_latency_ms: number | null
}

export interface BridgeStatus {
  readonly total_hubs: number
  readonly local_hubs: number
  readonly regional_hubs: number
  readonly global_hubs: number
  readonly active_hubs: number
  readonly global_dao_members: number
  readonly active_global_policies: number
  readonly total_messages_processed: number
  readonly overall_success_rate: number
  /** Statistics keyed by source and destination region, such as `eu_us`. */
  readonly cross_region_performance: Readonly<Record<string, RegionNumbers>>
  readonly hub_metrics: Readonly<Record<string, HubNumbers>>
}

export interface QueueBridge {
  /** The governance that sets the policies for all hubs. */
  readonly governance: QueueGovernance
  /**
   * Adds a hub and creates its queue. The first regional hub in a region becomes that region's
   * coordinator.
   */
  integrate(hub: QueueHub): Promise<LedgerQueue>
  /**
   * Sends a message from one hub to another, and resolves with true when it has arrived. Rejects
   * with `LedgerQueueError` if there is no such hub or no route, or with the error of `deliver`.
   */
  send(senderHub: string, message: QueueMessageInit, destinationHub: string): Promise<true>
  /**
   * Proposes a routing policy for all hubs. Rejects with DaoError or LedgerQueueError if the
   * proposal is not accepted for a vote.
   * @returns The proposal's id.
   */
  proposeGlobalPolicy(proposerId: string, spec: PolicySpec): Promise<string>
  /**
   * Applies the policy from a passed proposal to all hubs. Rejects with LedgerQueueError if it
   * cannot be applied.
   */
  executeGlobalPolicy(proposalId: string): Promise<QueuePolicy>
  status(): BridgeStatus
}

interface Joined {
  readonly hub: QueueHub
  readonly queue: LedgerQueue
  /** Whether each of the most recent messages was delivered. */
  readonly latest: boolean[]
  routed: number
  failed: number
}

interface Region {
  count: number
  hops: number
  carried: number
  latencyMs: number
}

const LATEST_KEPT = 100
const OPERATOR_POWER = 1_000
const OPERATOR_TOKENS = 10_000
const HEALTHY = 0.5

export function createQueueBridge(env: Env, options: BridgeOptions = {}): QueueBridge {
  return withOwnMethods(new HubBridge(env, options))
}

class HubBridge implements QueueBridge {
  readonly governance: QueueGovernance
  readonly #env: Env
  readonly #log: LogScope
  readonly #options: BridgeOptions
  /** The queue whose DAO makes the decisions for all hubs. */
  readonly #council: LedgerQueue
  /** The hubs, keyed by id. */
  readonly #joined = new Map<string, Joined>()
  /** Statistics keyed by source and destination region, such as `eu_us`. */
  readonly #regions = new Map<string, Region>()

  constructor(env: Env, options: BridgeOptions) {
    this.#env = env
    this.#log = env.log.scope('fabric.blockchain')
    this.#options = options
    this.#council = createLedgerQueue(env, { id: 'global_federation' })
    this.governance = this.#council.governance
  }

  async integrate(hub: QueueHub): Promise<LedgerQueue> {
    const { hub_id: id } = hub
    const known = this.#joined.get(id)
    if (known !== undefined) return known.queue
    const ledger = (await this.#options.ledgerOf?.(hub)) ?? chainOf(this.#env, hub)
    const queue = createLedgerQueue(this.#env, { id: `hub_queue_${id}`, ledger })
    await queue.governance.addMember(`hub_operator_${id}`, OPERATOR_POWER, OPERATOR_TOKENS)
    for (const policy of this.#council.policies.active()) queue.policies.add(policy)
    this.#joined.set(id, { hub, queue, latest: [], routed: 0, failed: 0 })
    this.#log.info(`hub ${id} joined tier=${hub.tier} region=${hub.region}`)
    return queue
  }

  async send(senderHub: string, message: QueueMessageInit, destinationHub: string): Promise<true> {
    const sender = this.#joined.get(senderHub)
    if (sender === undefined) throw new LedgerQueueError(`there is no hub ${senderHub}`)
    try {
      await this.#route(sender, message, destinationHub)
      recordDelivery(sender, true)
      return true
    } catch (error) {
      recordDelivery(sender, false)
      throw error
    }
  }

  proposeGlobalPolicy(proposerId: string, spec: PolicySpec): Promise<string> {
    return this.governance.proposeRouting(proposerId, spec, {
      scope: 'global_federation',
      affected_hubs: [...this.#joined.keys()],
      democratic_routing: true,
    })
  }

  async executeGlobalPolicy(proposalId: string): Promise<QueuePolicy> {
    const policy = await this.governance.decide(proposalId)
    for (const { queue } of this.#joined.values()) queue.policies.add(policy)
    return policy
  }

  status(): BridgeStatus {
    const all = [...this.#joined.values()]
    const count = (wanted: QueueHub['tier']) => all.filter(({ hub }) => hub.tier === wanted).length
    const routed = all.reduce((sum, hub) => sum + hub.routed, 0)
    const failed = all.reduce((sum, hub) => sum + hub.failed, 0)
    return {
      total_hubs: all.length,
      local_hubs: count('local'),
      regional_hubs: count('regional'),
      global_hubs: count('global'),
      active_hubs: all.filter((hub) => healthOf(hub) > HEALTHY).length,
      global_dao_members: this.governance.dao.members.size,
      active_global_policies: this.#council.policies.active().length,
      total_messages_processed: routed,
      overall_success_rate: routed + failed === 0 ? 1 : routed / (routed + failed),
      cross_region_performance: Object.fromEntries(
        [...this.#regions].map(([key, region]) => [key, regionNumbers(region)]),
      ),
      hub_metrics: Object.fromEntries([...this.#joined].map(([id, hub]) => [id, hubNumbers(hub)])),
    }
  }

  async #route(sender: Joined, given: QueueMessageInit, destinationHub: string): Promise<void> {
    const { hub, queue } = sender
    const hubs = new Map([...this.#joined].map(([id, joined]) => [id, joined.hub]))
    const destination = hubs.get(destinationHub)
    if (destination === undefined) throw new LedgerQueueError(`there is no hub ${destinationHub}`)
    const message = queueMessage(this.#env, given)
    const way = routeBetween(hubs, hub, destination, message)
    if (way === undefined)
      throw new LedgerQueueError(
        `no coordinators connect the regions ${hub.region} and ${destination.region}`,
      )
    const wrapped = await queue.submit({
      ...message,
      message_type: 'federation_routed',
      metadata: {
        ...message.metadata,
        source_hub: hub.hub_id,
        destination_hub: destinationHub,
        hub_tier: hub.tier,
        federation_routing: true,
      },
    })
    let latencyMs: number | undefined
    try {
      if (way.cross_region) await this.#coordinate(wrapped, hub, destination)
      latencyMs = await this.#carry(wrapped, way)
    } finally {
      // Remove the message even if delivery failed. The sender is told about the failure, and
      // nothing else consumes this queue.
      if (this.#options.deliver !== undefined) queue.withdraw(wrapped.message_id)
    }
    if (this.#log.debugOn)
      this.#log.debug(`message ${message.message_id} routed path=${way.hub_path.join('>')}`)
    if (way.cross_region) this.#measure(`${hub.region}_${destination.region}`, way.hops, latencyMs)
  }

  /**
   * Records a cross-region message in the queue of the source region's coordinator too, because
   * coordinators share responsibility for it.
   */
  async #coordinate(message: QueueMessage, source: QueueHub, destination: QueueHub): Promise<void> {
    const all = [...this.#joined.values()].map(({ hub }) => hub)
    const from = coordinatorOf(all, source.region) as QueueHub
    const to = coordinatorOf(all, destination.region) as QueueHub
    const { queue } = this.#joined.get(from.hub_id) as Joined
    const copy = await queue.submit({
      message_id: `cross_region_${message.message_id}`,
      sender_id: 'cross_region_coordinator',
      recipient_id: to.hub_id,
      message_type: 'cross_region_coordinated',
      priority: 'high',
      payload: message.payload,
      processing_fee: message.processing_fee,
      delivery_guarantee:
        message.delivery_guarantee === 'exactly_once' ? 'exactly_once' : 'at_least_once',
      metadata: {
        original_message_id: message.message_id,
        source_region: source.region,
        destination_region: destination.region,
        coordination_required: true,
      },
    })
    if (this.#options.deliver !== undefined) queue.withdraw(copy.message_id)
  }

  /**
   * Transports a message with `deliver` and times it.
   * @returns The duration in milliseconds, or undefined if no `deliver` is configured.
   */
  async #carry(message: QueueMessage, route: FederationRoute): Promise<number | undefined> {
    const { deliver } = this.#options
    if (deliver === undefined) return undefined
    const startedMs = this.#env.clock.monotonic()
    await deliver(message, route)
    return this.#env.clock.monotonic() - startedMs
  }

  #measure(regions: string, hops: number, latencyMs: number | undefined): void {
    const region = this.#regions.get(regions) ?? { count: 0, hops: 0, carried: 0, latencyMs: 0 }
    region.count++
    region.hops += hops
    if (latencyMs !== undefined) {
      region.carried++
      region.latencyMs += latencyMs
    }
    this.#regions.set(regions, region)
  }
}

/** Creates the default in-memory ledger for a hub. It is lost when the process exits. */
function chainOf(env: Env, { hub_id: id }: QueueHub): Ledger {
  const genesis = createGenesis(env, { miner: `hub_${id}_genesis` })
  return createLedger({ env }, createChain(env, { id: `hub_${id}`, genesis }))
}

function recordDelivery(sender: Joined, hasArrived: boolean): void {
  sender[hasArrived ? 'routed' : 'failed']++
  sender.latest.push(hasArrived)
  if (sender.latest.length > LATEST_KEPT) sender.latest.shift()
}

function healthOf({ latest }: Joined): number {
  return latest.length === 0 ? 1 : latest.filter(Boolean).length / latest.length
}

function regionNumbers({ carried, count, hops, latencyMs }: Region): RegionNumbers {
  return {
    messages_delivered: count,
    average_hops: hops / count,
    average_latency_ms: carried === 0 ? null : latencyMs / carried,
  }
}

function hubNumbers(hub: Joined): HubNumbers {
  return {
    messages_routed: hub.routed,
    messages_failed: hub.failed,
    queue_depth: hub.queue.messages.length,
    health_score: healthOf(hub),
  }
}
