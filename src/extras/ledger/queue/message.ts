/**
 * The messages of ledger-backed queues, and their routes. They share terminology with the fabric's
 * queues but are otherwise unrelated. Times are in Unix seconds.
 */
import type { Env } from '../../../core/base/index.ts'
import { uuid } from '../chain/text.ts'
import { LedgerQueueError } from './errors.ts'

export type QueuePriority = 'emergency' | 'high' | 'normal' | 'low' | 'bulk'
export type QueueGuarantee = 'at_most_once' | 'at_least_once' | 'exactly_once' | 'ordered'

export interface QueueMessage {
  readonly message_id: string
  readonly sender_id: string
  readonly recipient_id: string
  readonly message_type: string
  readonly priority: QueuePriority
  /**
   * The delivery guarantee, which also affects the fee. `ordered` messages with the same sender and
   * recipient never overtake one another.
   */
  readonly delivery_guarantee: QueueGuarantee
  readonly payload: Uint8Array
  /** The only route that the message may take, or null to allow any route. */
  readonly route_id: string | null
  /** The fee that the sender offers. Once the message is queued, it is the fee actually charged. */
  readonly processing_fee: number
  readonly created_at: number
  readonly expires_at: number | null
  readonly retry_count: number
  readonly max_retries: number
  /**
   * Whether the message's progress is recorded in the ledger. If false, only its routing is
   * recorded.
   */
  readonly blockchain_record: boolean
  readonly metadata: Readonly<Record<string, unknown>>
}

export type QueueMessageInit = Partial<QueueMessage> &
  Pick<QueueMessage, 'recipient_id' | 'sender_id'>

const PRIORITIES: readonly string[] = [
  'emergency',
  'high',
  'normal',
  'low',
  'bulk',
] satisfies readonly QueuePriority[]
const GUARANTEES: readonly string[] = [
  'at_most_once',
  'at_least_once',
  'exactly_once',
  'ordered',
] satisfies readonly QueueGuarantee[]

/**
 * Fills in the defaults of a message and validates it.
 * @throws {LedgerQueueError} If a field is invalid.
 */
export function queueMessage(
  { clock, random }: Pick<Env, 'clock' | 'random'>,
  given: QueueMessageInit,
): QueueMessage {
  const message: QueueMessage = {
    message_id: given.message_id ?? `msg_${uuid(random)}`,
    message_type: '',
    priority: 'normal',
    delivery_guarantee: 'at_least_once',
    payload: new Uint8Array(),
    route_id: null,
    processing_fee: 0,
    created_at: clock.wall(),
    expires_at: null,
    retry_count: 0,
    max_retries: 3,
    blockchain_record: true,
    metadata: {},
    ...given,
  }
  if (!message.message_id) throw new LedgerQueueError('Message ID cannot be empty')
  if (!message.sender_id) throw new LedgerQueueError('Sender ID cannot be empty')
  if (!message.recipient_id) throw new LedgerQueueError('Recipient ID cannot be empty')
  if (!(message.processing_fee >= 0))
    throw new LedgerQueueError('Processing fee cannot be negative')
  if (!PRIORITIES.includes(message.priority))
    throw new LedgerQueueError(
      `'${message.priority}' is not a priority: use one of ${PRIORITIES.join(', ')}`,
    )
  if (!GUARANTEES.includes(message.delivery_guarantee))
    throw new LedgerQueueError(
      `'${message.delivery_guarantee}' is not a guarantee: use one of ${GUARANTEES.join(', ')}`,
    )
  return message
}

export function isExpired(
  { created_at: start, expires_at: end }: QueueMessage,
  ageSeconds: number,
): boolean {
  return end !== null && start + ageSeconds > end
}

export interface QueueRoute {
  readonly route_id: string
  readonly source_hub: string
  readonly destination_hub: string
  readonly path_hops: readonly string[]
  readonly latency_ms: number
  readonly bandwidth_mbps: number
  readonly reliability_score: number
  readonly cost_per_mb: number
  /** Only active routes are used. */
  readonly status: 'active' | 'degraded' | 'maintenance' | 'failed'
}

export type QueueRouteInit = Partial<QueueRoute> &
  Pick<QueueRoute, 'destination_hub' | 'source_hub'>

/**
 * Fills in the defaults of a route and validates it.
 * @throws {LedgerQueueError} If a field is invalid.
 */
export function queueRoute({ random }: Pick<Env, 'random'>, given: QueueRouteInit): QueueRoute {
  const route: QueueRoute = {
    route_id: given.route_id ?? `route_${uuid(random)}`,
    path_hops: [],
    latency_ms: 0,
    bandwidth_mbps: 0,
    reliability_score: 0,
    cost_per_mb: 0,
    status: 'active',
    ...given,
  }
  if (!route.source_hub || !route.destination_hub)
    throw new LedgerQueueError('a route must have a source_hub and a destination_hub')
  if (!(route.latency_ms >= 0)) throw new LedgerQueueError('Latency cannot be negative')
  if (!(route.reliability_score >= 0 && route.reliability_score <= 1))
    throw new LedgerQueueError('Reliability score must be between 0 and 1')
  return route
}
