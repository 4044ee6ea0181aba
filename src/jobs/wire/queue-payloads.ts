/** The payloads that nodes exchange to operate queues. */
import * as t from '../../core/wire/codec/fields.ts'
import { payloadCodec } from '../../core/wire/codec/payload-codec.ts'
import { QUEUE_MESSAGE_GUARANTEES } from './queue-guarantees.ts'

const guarantee = t.oneOf(QUEUE_MESSAGE_GUARANTEES, 'at_least_once')

/**
 * The options of a message. Senders write numbers for the nullable options, because some receivers
 * fail on null.
 */
const queueMessageOptions = t.record({
  priority: t.int(0),
  delay_seconds: t.float(0),
  visibility_timeout_seconds: t.nullable(t.float()),
  max_retries: t.nullable(t.int()),
  acknowledgment_timeout_seconds: t.nullable(t.float()),
  required_acknowledgments: t.nullable(t.int()),
  headers: t.mapOf(t.text()),
  /** Messages with the same key are delivered one after another. */
  order_key: t.omittable(t.text()),
  /**
   * The message replaces an earlier one with the same key that is still waiting for its first
   * delivery.
   */
  replace_key: t.omittable(t.text()),
  /** A queue with `fair_share` takes turns between the messages of different keys. */
  fair_key: t.omittable(t.text()),
})
export type QueueMessageOptions = t.RecordOf<typeof queueMessageOptions>

const DEAD_LETTER_REASONS = [
  'No subscribers',
  'All deliveries failed',
  'Max retries exceeded',
  'Rejected by consumer',
] as const
export type DeadLetterReason = (typeof DEAD_LETTER_REASONS)[number]

/**
 * Describes how a message became a dead letter. It has all members of `DeadLetter` except the
 * message.
 */
export const deathRecord = t.record({
  reason: t.oneOf(DEAD_LETTER_REASONS, 'Max retries exceeded'),
  /** The last error that a consumer reported, if any. */
  detail: t.textOrNull,
  /** The number of times that the message was delivered. */
  attempts: t.int(0),
  last_delivered_to: t.texts,
  /** When the message became a dead letter, in Unix seconds. */
  died_at: t.time(),
})
export type DeathRecord = t.RecordOf<typeof deathRecord>

const queueRequest = t.record({
  kind: t.literal('queue_request'),
  request_id: t.id,
  queue_name: t.id,
  topic: t.text(''),
  payload: t.raw('null'),
  delivery_guarantee: guarantee,
  source_cluster: t.text(''),
  target_cluster: t.text(''),
  subscription_id: t.textOrNull,
  subscriber_id: t.textOrNull,
  /** The receiver sends an acknowledgement only if this token is set. */
  ack_token: t.textOrNull,
  required_cluster_acks: t.int(1),
  options: t.defaulted(queueMessageOptions),
  created_at: t.time(),
  /**
   * If set, the receiver stores the message as a dead letter again. Python nodes ignore this member
   * and deliver the message.
   */
  dead_letter: t.omittable(deathRecord),
})
export type QueueRequest = t.RecordOf<typeof queueRequest>

const queueAck = t.record({
  kind: t.literal('queue_ack'),
  ack_token: t.id,
  /** The request's id. */
  message_id: t.text(''),
  acknowledging_cluster: t.text(''),
  acknowledging_subscriber: t.text(''),
  success: t.bool(true),
  error_message: t.textOrNull,
  /** The code of a queue's refusal. Python nodes neither send nor read it. */
  error_code: t.omittable(t.text()),
  ack_timestamp: t.time(),
})
export type QueueAck = t.RecordOf<typeof queueAck>

function queueSubscriptionRecord<const K extends string>(kind: K) {
  return t.record({
    kind: t.literal(kind),
    subscription_id: t.id,
    subscriber_id: t.text(''),
    queue_pattern: t.text(''),
    topic_pattern: t.text(''),
    delivery_guarantee: guarantee,
    auto_acknowledge: t.bool(true),
    source_cluster: t.text(''),
    target_cluster: t.text(''),
    created_at: t.time(),
  })
}

const queueSubscribe = queueSubscriptionRecord('queue_subscribe')
export type QueueSubscribe = t.RecordOf<typeof queueSubscribe>
const queueUnsubscribe = queueSubscriptionRecord('queue_unsubscribe')
export type QueueUnsubscribe = t.RecordOf<typeof queueUnsubscribe>

const queueConsensusRequest = t.record({
  kind: t.literal('queue_consensus_request'),
  consensus_id: t.id,
  dispatch_id: t.text(''),
  queue_name: t.text(''),
  topic: t.text(''),
  delivery_guarantee: guarantee,
  source_cluster: t.text(''),
  target_cluster: t.text(''),
  required_weight_threshold: t.float(0.5),
  byzantine_fault_threshold: t.int(1),
  timestamp: t.time(),
  payload_digest: t.textOrNull,
})
export type QueueConsensusRequest = t.RecordOf<typeof queueConsensusRequest>

const queueConsensusVote = t.record({
  kind: t.literal('queue_consensus_vote'),
  consensus_id: t.id,
  voter_cluster: t.text(''),
  vote: t.bool(),
  /** Two different response payloads from the same voter prove that the voter is faulty. */
  response_payload: t.rawObject,
  timestamp: t.time(),
  /** Why the voter votes against the request. */
  reason: t.omittable(t.text()),
})
export type QueueConsensusVote = t.RecordOf<typeof queueConsensusVote>

export const queuePayloads = payloadCodec({
  queue_request: queueRequest,
  queue_ack: queueAck,
  queue_subscribe: queueSubscribe,
  queue_unsubscribe: queueUnsubscribe,
})
/** The payloads with which clusters vote before a message is sent to all of them. */
export const votePayloads = payloadCodec({
  queue_consensus_request: queueConsensusRequest,
  queue_consensus_vote: queueConsensusVote,
})

const queueReceipt = t.record({
  kind: t.literal('queue_receipt'),
  /** The key of the publication. */
  publication: t.text(),
  queues: t.list(
    t.record({ queue_name: t.text(), error_message: t.textOrNull, error_code: t.textOrNull }),
  ),
})

/** The payload with which a node reports whether its routed queues have accepted a publication. */
export const receiptPayloads = payloadCodec({ queue_receipt: queueReceipt })
