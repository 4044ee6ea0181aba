/**
 * How messages are created and passed on.
 *
 * The creator sets the id, digest, payload and times of a message; sender, hop count, path and
 * clock describe the path of this copy.
 */
import { createHash } from 'node:crypto'
import { incrementClock } from '../../base/index.ts'
import {
  encodeGossip,
  type GossipMessage,
  type GossipType,
  gossipDigestText,
  OutboundFrame,
} from '../../wire/index.ts'
import { GOSSIP_LIFETIME_SECONDS } from './constants.ts'

/** Message types on which routing depends: sent to every peer, and first. */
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
 * First 8 hex digits of the MD5 over type, creator and sequence number. It distinguishes messages;
 * it protects nothing.
 */
function gossipDigest(type: GossipType, creator: string, sequence: number): string {
  return createHash('md5')
    .update(gossipDigestText(type, creator, sequence))
    .digest('hex')
    .slice(0, 8)
}

/** What the creator of a message decides. */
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
 * A message before its first hop. It must be {@link prepareCopy prepared} before it is sent, unless
 * it may not be passed on at all.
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
 * The copy that node `self` transmits. `holders` have the message already; they must not be among
 * the targets of the copy.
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

/** The frame as a value: connections inside one process pass it directly. */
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
