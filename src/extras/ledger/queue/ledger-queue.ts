/**
 * An in-process queue that records its own activity. Accepted messages, their routes and the
 * queue's policies are all written to a ledger. Members vote on fees, fairness and routes.
 */
import { type Env, withOwnMethods } from '../../../core/base/index.ts'
import { float } from '../../../core/wire/index.ts'
import { createGenesis } from '../chain/block.ts'
import { createChain } from '../chain/chain.ts'
import type { Signer } from '../chain/keys.ts'
import { createLedger, type Ledger } from '../chain/ledger.ts'
import { createDao } from '../dao/dao.ts'
import { createGovernance } from '../dao/governance.ts'
import { LedgerQueueError } from './errors.ts'
import { FairQueue } from './fair-queue.ts'
import {
  isExpired,
  type QueueMessage,
  type QueueMessageInit,
  type QueueRoute,
  type QueueRouteInit,
  queueMessage,
  queueRoute,
} from './message.ts'
import { createPolicies, type Policies } from './policy.ts'
import { createQueueGovernance, type QueueGovernance } from './queue-governance.ts'
import { newSigner, type RecordInBlock, recordingIn } from './record.ts'
import { chooseRoute } from './route-choice.ts'

export interface LedgerQueueInit {
  /** The queue's id. Defaults to `queue_` followed by the current time. */
  readonly id?: string | undefined
  /** The ledger to write to. The default is an in-memory ledger that requires signatures. */
  readonly ledger?: Ledger | undefined
  /** Signs the queue's records. By default, a new key is generated. */
  readonly signer?: Signer | undefined
}

export interface QueueNumbers {
  readonly queue_depth: number
  readonly messages_processed: number
  readonly messages_failed: number
  readonly total_fees_collected: number
  /** The mean fee, or null if no message has been processed. */
  readonly average_fee_per_message: number | null
  /**
   * The mean time from sending a message to handing it out, or null if no message has been
   * processed.
   */
  readonly average_latency_ms: number | null
}

export interface LedgerQueue {
  readonly id: string
  readonly ledger: Ledger
  readonly governance: QueueGovernance
  readonly policies: Policies
  /** The waiting messages, in their current delivery order. */
  readonly messages: readonly QueueMessage[]
  /**
   * Adds a message to the queue. Rejects with LedgerQueueError if the queue refuses it. The refusal
   * is recorded in the ledger too, unless `blockchain_record` is false.
   */
  submit(message: QueueMessageInit): Promise<QueueMessage>
  /**
   * Returns the next message with its route, or undefined if the queue is empty. Rejects with
   * LedgerQueueError if the message cannot be routed.
   */
  next(): Promise<QueueMessage | undefined>
  /**
   * Removes a message that was delivered by other means. Returns false if it is not in this queue.
   */
  withdraw(messageId: string): boolean
  /**
   * Registers a route and records it in the ledger.
   * @returns The route's id.
   */
  registerRoute(route: QueueRouteInit, registrar: string): Promise<string>
  /** Records metrics in the ledger. */
  recordMetrics(metrics: Readonly<Record<string, unknown>>): Promise<void>
  numbers(): QueueNumbers
}

const MANAGER = 'message_queue_manager'
const SYSTEM = 'message_queue_system'

export function createLedgerQueue(env: Env, init: LedgerQueueInit = {}): LedgerQueue {
  return withOwnMethods(new RecordedQueue(env, init))
}

class RecordedQueue implements LedgerQueue {
  readonly id: string
  readonly ledger: Ledger
  readonly governance: QueueGovernance
  readonly policies: Policies
  readonly messages: readonly QueueMessage[]
  readonly #env: Env
  readonly #queue: FairQueue
  readonly #record: RecordInBlock
  readonly #routes = new Map<string, QueueRoute>()
  readonly #counts = { processed: 0, failed: 0, fees: 0, latencyMs: 0 }

  constructor(env: Env, init: LedgerQueueInit) {
    const { id = `queue_${Math.floor(env.clock.wall())}`, signer = newSigner(env) } = init
    const ledger = init.ledger ?? createMemoryLedger(env)
    this.#env = env
    this.id = id
    this.ledger = ledger
    this.policies = createPolicies(env)
    this.#queue = new FairQueue(env, this.policies)
    this.messages = this.#queue.messages
    this.#record = recordingIn(env, ledger, signer)
    const dao = createDao(env, {
      name: `Message Queue ${id} DAO`,
      description: `Decides on fees, fairness and routes of queue ${id}`,
      chain: ledger.head,
      signer,
    })
    this.governance = createQueueGovernance({
      env,
      governance: createGovernance({ env, ledger }, dao),
      policies: this.policies,
      record: this.#record,
    })
  }

  async submit(given: QueueMessageInit): Promise<QueueMessage> {
    const message = queueMessage(this.#env, given)
    const { blockchain_record: isRecorded, message_id, priority, sender_id: sender } = message
    const step = { sender, receiver: this.id, miner: 'queue_manager' }
    let taken: QueueMessage
    try {
      taken = this.#queue.add(message)
    } catch (error) {
      const { message: why } = error as Error
      const data = { action: 'submit_failed', message_id, error: why, timestamp: this.#now() }
      if (isRecorded) await this.#record({ ...step, type: 'message', fee: 0 }, data)
      throw error
    }
    const { processing_fee: fee } = taken
    const data = { action: 'submit_message', message_id, priority, fee, timestamp: this.#now() }
    try {
      if (isRecorded) await this.#record({ ...step, type: 'smart_contract', fee: 1 }, data)
    } catch (error) {
      // Remove the message, because its sender gets the error and will send it again.
      this.#queue.remove(message_id)
      throw error
    }
    return taken
  }

  async next(): Promise<QueueMessage | undefined> {
    const queue = this.#queue
    for (let message = queue.take(); message !== undefined; message = queue.take()) {
      if (isExpired(message, queue.ageOf(message))) {
        await this.#failed(message, 'expired')
        continue
      }
      let ready: QueueMessage
      try {
        ready = await this.#routed(message)
        const { message_id, route_id } = ready
        const data = { action: 'process_message', message_id, route_id, processed_at: this.#now() }
        await this.#recordSent(ready, 'smart_contract', data)
      } catch (error) {
        // Any other error means that the ledger cannot be written, so the message stays queued
        // until it can.
        if (!(error instanceof LedgerQueueError)) {
          queue.retry(message)
          throw error
        }
        if (this.#mayRetry(message)) queue.retry(message, message.retry_count + 1)
        await this.#failed(message, error.message)
        throw error
      }
      this.#counts.processed++
      this.#counts.fees += ready.processing_fee
      this.#counts.latencyMs += queue.ageOf(message) * 1000
      return ready
    }
    return undefined
  }

  withdraw(messageId: string): boolean {
    return this.#queue.remove(messageId)
  }

  async registerRoute(given: QueueRouteInit, registrar: string): Promise<string> {
    const route = queueRoute(this.#env, given)
    await this.#record(
      { sender: registrar, receiver: SYSTEM, type: 'federation_join', fee: 10, miner: MANAGER },
      {
        action: 'register_route',
        route_data: {
          route_id: route.route_id,
          source_hub: route.source_hub,
          destination_hub: route.destination_hub,
          path_hops: route.path_hops,
          latency_ms: route.latency_ms,
          bandwidth_mbps: route.bandwidth_mbps,
          reliability_score: route.reliability_score,
          cost_per_mb: route.cost_per_mb,
        },
      },
    )
    this.#routes.set(route.route_id, route)
    return route.route_id
  }

  recordMetrics(metrics: Readonly<Record<string, unknown>>): Promise<void> {
    const sender = 'message_queue_monitor'
    return this.#record(
      { sender, receiver: SYSTEM, type: 'node_update', fee: 1, miner: MANAGER },
      { action: 'record_metrics', queue_id: this.id, timestamp: this.#now(), ...metrics },
    )
  }

  numbers(): QueueNumbers {
    const { failed, fees, latencyMs, processed } = this.#counts
    return {
      queue_depth: this.messages.length,
      messages_processed: processed,
      messages_failed: failed,
      total_fees_collected: fees,
      average_fee_per_message: processed === 0 ? null : fees / processed,
      average_latency_ms: processed === 0 ? null : latencyMs / processed,
    }
  }

  #now() {
    return float(this.#env.clock.wall())
  }

  /**
   * Records a step in a message's delivery, unless the sender opted out with `blockchain_record`.
   */
  async #recordSent(
    { blockchain_record, recipient_id: receiver }: QueueMessage,
    type: 'message' | 'smart_contract',
    data: object,
  ): Promise<void> {
    if (blockchain_record)
      await this.#record({ sender: this.id, receiver, type, fee: 0, miner: 'queue_manager' }, data)
  }

  async #failed(message: QueueMessage, error: string): Promise<void> {
    this.#counts.failed++
    const { message_id } = message
    const data = { action: 'process_failed', message_id, error, timestamp: this.#now() }
    await this.#recordSent(message, 'message', data)
  }

  #mayRetry(message: QueueMessage): boolean {
    const { max_retries: max, retry_count: count } = message
    const [capacity] = this.policies.active('capacity')
    const allowed = Math.min(max, capacity?.parameters.max_retry_count ?? max)
    return count < allowed && !isExpired(message, this.#queue.ageOf(message))
  }

  async #routed(message: QueueMessage): Promise<QueueMessage> {
    const { message_id, priority, processing_fee: fee, recipient_id, sender_id } = message
    const route = chooseRoute(message, this.#routes.values(), this.policies.active('routing'))
    if (route === undefined) throw new LedgerQueueError('No suitable route found')
    const { route_id } = route
    const sender = 'message_queue_router'
    await this.#record(
      { sender, receiver: recipient_id, type: 'smart_contract', fee, miner: MANAGER },
      {
        action: 'route_message',
        message_id,
        route_id,
        sender_id,
        recipient_id,
        priority,
        fee_paid: fee,
        routing_timestamp: this.#now(),
      },
    )
    return { ...message, route_id }
  }
}

/** Creates the default in-memory ledger, which is lost when the process exits. */
function createMemoryLedger(env: Env): Ledger {
  const chain = createChain(env, {
    id: 'message_queue',
    genesis: createGenesis(env, { miner: 'queue_genesis' }),
    crypto: { require_signatures: true },
    consensus: { difficulty_adjustment_interval: 144 },
  })
  return createLedger({ env }, chain)
}
