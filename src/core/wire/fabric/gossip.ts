/**
 * The `fabric-gossip` envelope and its payloads, with one typed message for each `message_type`.
 *
 * A message is fully validated before it is applied or forwarded, and an invalid one is rejected
 * with a reason. Nodes of other implementations close the connection when they get an unknown
 * member, so a forwarded message is serialised again from its known members only.
 */

import * as t from '../codec/fields.ts'
import { FrameError } from '../errors.ts'
import { type Frame, parseFrame } from '../frame.ts'
import { consensusProposalObject } from '../systems/consensus.ts'
import { catalogDelta } from './catalog.ts'
import {
  linkStateUpdate,
  routeAnnouncement,
  routeKeyAnnouncement,
  routeWithdrawal,
} from './routes.ts'
import { membershipAck, membershipIndirectProbe, membershipProbe } from './swim.ts'
import { type SwimMessage, scanSwim, swimText } from './swim-frame.ts'

const GOSSIP_TTL_DEFAULT = 10
const GOSSIP_HOPS_MAX_DEFAULT = 5
/** How long a message may be forwarded, in seconds. */
const GOSSIP_LIFETIME_SECONDS = 300
/** A placeholder checksum. Checksums are never verified, so any 16 hex digits are valid. */
const NO_CHECKSUM = '0000000000000000'

export const stateUpdate = t.record({
  key: t.text(),
  value: t.raw('null'),
  version: t.int(0),
  timestamp: t.time(),
  source_node: t.text(''),
  ttl: t.int(300),
})
export type StateUpdate = t.RecordOf<typeof stateUpdate>

const membershipUpdate = t.record({
  node_id: t.text(),
  node_info: t.rawObject,
  event_type: t.text('update'),
  timestamp: t.time(),
  incarnation: t.int(0),
})
export type MembershipUpdate = t.RecordOf<typeof membershipUpdate>

const configUpdate = t.record({
  config_key: t.text(),
  config_value: t.raw('null'),
  version: t.int(0),
  timestamp: t.time(),
  source_node: t.text(''),
  scope: t.text('global'),
})

export const heartbeat = t.record({
  sender_id: t.id,
  timestamp: t.time(),
  load_average: t.float(0),
  memory_usage: t.float(0),
  cpu_usage: t.float(0),
  connection_count: t.int(0),
  health_status: t.text('healthy'),
})
export type Heartbeat = t.RecordOf<typeof heartbeat>

const gossipVote = t.record({
  proposal_id: t.id,
  voter_node_id: t.id,
  vote: t.bool(),
  timestamp: t.time(),
})

const payloads = {
  catalog_update: catalogDelta,
  route_advertisement: routeAnnouncement,
  route_withdrawal: routeWithdrawal,
  link_state_update: linkStateUpdate,
  route_key_announcement: routeKeyAnnouncement,
  state_update: stateUpdate,
  membership_update: membershipUpdate,
  config_update: configUpdate,
  heartbeat,
  consensus_proposal: consensusProposalObject,
  consensus_vote: gossipVote,
  membership_probe: membershipProbe,
  membership_ack: membershipAck,
  membership_indirect_probe: membershipIndirectProbe,
  anti_entropy: t.raw('null'),
  rumor: t.raw('null'),
}

export type GossipType = keyof typeof payloads
export const GOSSIP_TYPES = Object.keys(payloads) as readonly GossipType[]

type PayloadOf<T extends GossipType> = (typeof payloads)[T] extends t.Field<infer P> ? P : never

const checksum: t.Field<string> = {
  ...t.text(NO_CHECKSUM),
  read: (value) => (typeof value === 'string' && value !== '' ? value : NO_CHECKSUM),
}

function messageRecord<T extends GossipType>(type: T) {
  return t.record({
    /** The id stays the same on every hop and is used to detect duplicates. */
    message_id: t.id,
    message_type: t.literal(type),
    /** The node that transmitted this copy. */
    sender_id: t.id,
    payload: payloads[type] as t.Field<PayloadOf<T>>,
    vector_clock: t.clock,
    /** The sequence number assigned by the node that created the message. */
    sequence_number: t.int(0),
    ttl: t.int(GOSSIP_TTL_DEFAULT),
    hop_count: t.int(0),
    max_hops: t.int(GOSSIP_HOPS_MAX_DEFAULT),
    /**
     * The first 8 hex digits of the MD5 hash of {@link gossipDigestText}, computed by the node that
     * created the message. It is empty if that node sent none.
     */
    digest: t.text(''),
    checksum,
    created_at: t.time(),
    expires_at: t.time(GOSSIP_LIFETIME_SECONDS),
    /** The nodes that have transmitted the message, in order, starting with its creator. */
    propagation_path: t.texts,
    seen_by: t.textSet,
  })
}

export type GossipMessageOf<T extends GossipType> = t.RecordOf<ReturnType<typeof messageRecord<T>>>
export type GossipMessage = { [T in GossipType]: GossipMessageOf<T> }[GossipType]

const SWIM_TYPES = ['membership_probe', 'membership_ack', 'membership_indirect_probe'] as const

export function isSwimMessage(message: GossipMessage): message is SwimMessage {
  return (SWIM_TYPES as readonly GossipType[]).includes(message.message_type)
}

const messages = new Map<unknown, t.RecordField<unknown>>(
  GOSSIP_TYPES.map((type) => [type, messageRecord(type)]),
)

/**
 * The result of decoding a gossip frame. `dropped` lists the invalid list elements (catalog
 * entries, neighbours, keys) that were skipped.
 */
export type GossipDecodeResult =
  | { readonly message: GossipMessage; readonly dropped: readonly FrameError[] }
  | { readonly rejected: string }

/**
 * @param frame The parsed frame, or an object with only its role if the frame has not been parsed.
 * @param frameText The text of the frame.
 * @param now The current time in Unix seconds, used for any missing timestamp.
 */
export function decodeGossip(
  frame: Frame | { payload?: unknown },
  frameText: string,
  now: number,
): GossipDecodeResult {
  if (frame.payload !== undefined) return decodeParsed(frame, frameText, now)
  const message = scanSwim(frameText)
  if (message !== undefined) return { message, dropped: NOTHING }
  try {
    return decodeParsed(parseFrame(frameText), frameText, now)
  } catch (error) {
    if (error instanceof FrameError) return { rejected: error.message }
    throw error
  }
}

const NOTHING: readonly FrameError[] = []

function decodeParsed(
  frame: Frame | { payload?: unknown },
  frameText: string,
  now: number,
): GossipDecodeResult {
  const type = (frame.payload as { message_type?: unknown } | null | undefined)?.message_type
  const reader = messages.get(type)
  if (reader === undefined)
    return {
      rejected:
        type === undefined
          ? 'message_type is missing'
          : `unknown message_type ${JSON.stringify(type)}`,
    }
  const dropped: FrameError[] = []
  try {
    const message = t.readMember(reader, frame, 'payload', {
      text: frameText,
      now,
      dropped,
    }) as GossipMessage
    return { message, dropped }
  } catch (error) {
    if (error instanceof FrameError) return { rejected: error.message }
    throw error
  }
}

export function encodeGossip(message: GossipMessage): string {
  const probe = isSwimMessage(message) ? swimText(message) : undefined
  if (probe !== undefined) return probe
  return `{"role":"fabric-gossip","payload":${(messages.get(message.message_type) as t.RecordField<unknown>).write(message)}}`
}

/**
 * Returns the text from which a message's digest is computed. `senderId` is the node that created
 * the message.
 */
export function gossipDigestText(
  type: GossipType,
  senderId: string,
  sequenceNumber: number,
): string {
  return `${type}:${senderId}:${sequenceNumber}`
}
