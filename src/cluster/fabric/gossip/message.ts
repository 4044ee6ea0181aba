/**
 * Creates messages and the copies of them that are forwarded.
 *
 * The creator sets a message's id, digest, payload and times. The sender, hop count, path and
 * vector clock describe the route that a particular copy has taken.
 */
import { createHash } from 'node:crypto'
import { incrementClock } from '../../../core/base/index.ts'
import {
  encodeGossip,
  type GossipMessage,
  type GossipType,
  gossipDigestText,
  OutboundFrame,
} from '../../../core/wire/index.ts'
import { GOSSIP_LIFETIME_SECONDS } from './constants.ts'

/** The message types that routing depends on. They are sent first, and to every peer. */
const CONTROL_TYPES: ReadonlySet<GossipType> = new Set<GossipType>([
  'catalog_update',
  'route_advertisement',
  'route_withdrawal',
  'link_state_update',
  'route_key_announcement',
])

export function isControl(message: { readonly message_type: GossipType }): boolean {
  return CONTROL_TYPES.has(message.message_type)
}

/**
 * Returns the first 8 hex digits of an MD5 hash of the type, creator and sequence number. The
 * digest only tells messages apart and provides no security.
 */
function gossipDigest(type: GossipType, creator: string, sequence: number): string {
  return createHash('md5')
    .update(gossipDigestText(type, creator, sequence))
    .digest('hex')
    .slice(0, 8)
}

/** The fields that the creator of a message supplies. */
export type NewMessage = Pick<
  GossipMessage,
  | 'created_at'
  | 'max_hops'
  | 'message_id'
  | 'message_type'
  | 'payload'
  | 'sender_id'
  | 'sequence_number'
  | 'ttl'
  | 'vector_clock'
>

/**
 * Creates a message that has not made its first hop yet. It must be {@link prepareCopy prepared}
 * before it is sent, unless it is not meant to be forwarded at all.
 */
export function newMessage(given: NewMessage): GossipMessage {
  const { created_at, message_id, message_type, sender_id, sequence_number } = given
  return {
    ...given,
    hop_count: 0,
    digest: gossipDigest(message_type, sender_id, sequence_number),
    checksum: createHash('md5').update(message_id).digest('hex').slice(0, 16),
    expires_at: created_at + GOSSIP_LIFETIME_SECONDS,
    propagation_path: [],
    seen_by: [],
  } as GossipMessage
}

/**
 * Returns the copy of a message that node `self` sends.
 * @param holders The nodes that already have the message. They must not be among the targets of the
 *   copy.
 */
export function prepareCopy(
  message: GossipMessage,
  self: string,
  holders: Iterable<string> = [],
): GossipMessage {
  return {
    ...message,
    sender_id: self,
    ttl: message.ttl - 1,
    hop_count: message.hop_count + 1,
    propagation_path: [...message.propagation_path, self],
    vector_clock: incrementClock(message.vector_clock, self),
    seen_by: [...new Set([...message.seen_by, ...holders])],
  } as GossipMessage
}

/** Whether the message may take another hop at `now` (Unix seconds). */
export function canTravel(
  message: Pick<GossipMessage, 'expires_at' | 'hop_count' | 'max_hops' | 'ttl'>,
  now: number,
): boolean {
  return now <= message.expires_at && message.hop_count < message.max_hops && message.ttl > 0
}

/** A gossip frame as an object. In-process connections pass it on without encoding it. */
export interface GossipFrame {
  readonly role: 'fabric-gossip'
  readonly payload: GossipMessage
}

export function gossipFrame(message: GossipMessage): OutboundFrame<GossipFrame> {
  return new OutboundFrame<GossipFrame>(
    { role: 'fabric-gossip', payload: message },
    ({ payload }) => encodeGossip(payload),
  )
}
