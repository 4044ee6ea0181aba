/**
 * A fast path that reads and writes SWIM probes and acks in one pass. They make up most of an idle
 * node's traffic.
 *
 * As with call frames (see fabric-call.ts), the reader compares the text between the values with
 * the expected layout. A frame that has a different layout or carries membership updates is left to
 * the general reader.
 */
import type { VectorClock } from '../../base/index.ts'
import { clock, textSet } from '../codec/fields.ts'
import { floatText, listText, quoted } from '../codec/json.ts'
import { LayoutReader } from '../codec/layout-reader.ts'
import type { MembershipAck, MembershipIndirectProbe, MembershipProbe } from './swim.ts'

interface Envelope<Type, Payload> {
  readonly message_id: string
  readonly message_type: Type
  readonly sender_id: string
  readonly payload: Payload
  readonly vector_clock: VectorClock
  readonly sequence_number: number
  readonly ttl: number
  readonly hop_count: number
  readonly max_hops: number
  readonly digest: string
  readonly checksum: string
  readonly created_at: number
  readonly expires_at: number
  readonly propagation_path: readonly string[]
  readonly seen_by: readonly string[]
}

/**
 * A failure detection message. It goes from one node to a directly connected node and is never
 * forwarded.
 */
export type SwimMessage =
  | Envelope<'membership_probe', MembershipProbe>
  | Envelope<'membership_ack', MembershipAck>
  | Envelope<'membership_indirect_probe', MembershipIndirectProbe>

/**
 * The maximum frame length for the fast path. Frames without membership updates are shorter than
 * this. The limit also bounds the length of the ids.
 */
const CHARACTERS_MAX = 1024

/** Reads a probe or an ack in the expected layout. Returns undefined for any other frame. */
export function scanSwim(text: string): SwimMessage | undefined {
  if (text.length > CHARACTERS_MAX) return undefined
  const reader = new LayoutReader(text)
  reader.pass('{"role":"fabric-gossip","payload":{"message_id":"')
  const message_id = reader.text()
  const isProbe = reader.passes(',"message_type":"membership_probe","sender_id":"')
  if (!isProbe) reader.pass(',"message_type":"membership_ack","sender_id":"')
  const sender_id = reader.text()
  reader.pass(',"payload":{"probe_id":"')
  const payload = isProbe ? readProbe(reader) : readAck(reader)
  reader.pass('},"vector_clock":{},"sequence_number":')
  const sequence_number = reader.wholeOrNull() ?? Number.NaN
  reader.pass(
    ',"ttl":0,"hop_count":0,"max_hops":0,"digest":"","checksum":"0000000000000000","created_at":',
  )
  const created_at = reader.decimal()
  reader.pass(',"expires_at":')
  const expires_at = reader.decimal()
  reader.pass(',"propagation_path":')
  const propagation_path = reader.texts()
  reader.pass(',"seen_by":[]}}')
  if (reader.failed || reader.at !== text.length || Number.isNaN(sequence_number)) return undefined
  return {
    message_id,
    message_type: isProbe ? 'membership_probe' : 'membership_ack',
    sender_id,
    payload,
    vector_clock: {},
    sequence_number,
    ttl: 0,
    hop_count: 0,
    max_hops: 0,
    digest: '',
    checksum: '0000000000000000',
    created_at,
    expires_at,
    propagation_path,
    seen_by: [],
  } as SwimMessage
}

/** Reads a probe's payload, starting just after the opening quote of `probe_id`'s value. */
function readProbe(reader: LayoutReader): MembershipProbe {
  const probe_id = reader.text()
  reader.pass(',"target_node":"')
  const target_node = reader.text()
  reader.pass(',"source_node":"')
  const source_node = reader.text()
  reader.pass(',"probe_type":"')
  const probe_type = reader.text()
  reader.pass(',"sequence_number":')
  const sequence_number = reader.wholeOrNull()
  if (sequence_number === null) reader.fail()
  reader.pass(',"timestamp":')
  return {
    probe_id,
    target_node,
    source_node,
    probe_type,
    sequence_number: sequence_number ?? 0,
    timestamp: reader.decimal(),
  }
}

/** Reads an ack's payload, starting just after the opening quote of `probe_id`'s value. */
function readAck(reader: LayoutReader): MembershipAck {
  const probe_id = reader.text()
  reader.pass(',"source_node":"')
  const source_node = reader.text()
  reader.pass(',"target_node":"')
  const target_node = reader.text()
  reader.pass(',"timestamp":')
  return { probe_id, source_node, target_node, timestamp: reader.decimal() }
}

/**
 * Serialises a plain probe or ack. Returns undefined for an indirect probe, or a message with
 * updates or a nack, which need the general writer.
 */
export function swimText(message: SwimMessage): string | undefined {
  const payload = payloadText(message)
  if (payload === undefined) return undefined
  const { created_at, expires_at, sequence_number, ttl } = message
  return `{"role":"fabric-gossip","payload":{"message_id":${quoted(message.message_id)},"message_type":"${message.message_type}","sender_id":${quoted(message.sender_id)},"payload":${payload},"vector_clock":${clock.write(message.vector_clock)},"sequence_number":${sequence_number},"ttl":${ttl},"hop_count":${message.hop_count},"max_hops":${message.max_hops},"digest":${quoted(message.digest)},"checksum":${quoted(message.checksum)},"created_at":${floatText(created_at)},"expires_at":${floatText(expires_at)},"propagation_path":${listText(message.propagation_path)},"seen_by":${textSet.write(message.seen_by)}}}`
}

function payloadText({ message_type: type, payload }: SwimMessage): string | undefined {
  if (payload.updates !== undefined || type === 'membership_indirect_probe') return undefined
  const { probe_id: id, source_node: source, target_node: target, timestamp } = payload
  if (type === 'membership_probe') {
    return `{"probe_id":${quoted(id)},"target_node":${quoted(target)},"source_node":${quoted(source)},"probe_type":${quoted(payload.probe_type)},"sequence_number":${payload.sequence_number},"timestamp":${floatText(timestamp)}}`
  }
  if (payload.nack !== undefined) return undefined
  return `{"probe_id":${quoted(id)},"source_node":${quoted(source)},"target_node":${quoted(target)},"timestamp":${floatText(timestamp)}}`
}
