/**
 * The messages of failure detection (SWIM): probes, their answers, and the news about members that
 * travel with both.
 *
 * The three messages are those of the protocol's `fabric-gossip` frames. Members the Python
 * implementation does not know (`updates`, `nack`) are written only when used, and are sent only to
 * nodes that announce `swim/1`.
 */
import * as t from '../codec/fields.ts'

/**
 * `confirmed`: the member itself says that it lives, against a suspicion. `recovered`: it answered
 * after having been suspected.
 */
const MEMBERSHIP_EVENT_TYPES = [
  'node_joined',
  'node_left',
  'node_failed',
  'node_recovered',
  'node_suspected',
  'node_confirmed',
] as const
export type MembershipEventType = (typeof MEMBERSHIP_EVENT_TYPES)[number]

/**
 * One claim about one member. It is passed on unchanged: `source_node` is the first node that made
 * it.
 */
const membershipEvent = t.record({
  event_id: t.id,
  event_type: t.oneOf(MEMBERSHIP_EVENT_TYPES),
  node_id: t.id,
  incarnation: t.natural(0),
  timestamp: t.time(),
  source_node: t.text(''),
  reason: t.text(''),
  metadata: t.keptObject,
})
export type MembershipEvent = t.RecordOf<typeof membershipEvent>

const updates = t.omittable(t.list(membershipEvent))

export const membershipProbe = t.record({
  probe_id: t.id,
  target_node: t.id,
  source_node: t.id,
  /** `direct` and `relayed` want an answer; `news` and `view` only bring `updates`. */
  probe_type: t.text(''),
  sequence_number: t.int(0),
  timestamp: t.time(),
  updates,
})
export type MembershipProbe = t.RecordOf<typeof membershipProbe>

/**
 * `source_node` answered; `target_node` had asked. With `nack`, a relay reports that it is alive,
 * but the requested node did not answer it.
 */
export const membershipAck = t.record({
  probe_id: t.id,
  source_node: t.id,
  target_node: t.id,
  timestamp: t.time(),
  nack: t.omittable(t.bool()),
  updates,
})
export type MembershipAck = t.RecordOf<typeof membershipAck>

/** `source_node` asks `indirect_node` to probe `target_node` for it. */
export const membershipIndirectProbe = t.record({
  probe_id: t.id,
  target_node: t.id,
  source_node: t.id,
  indirect_node: t.id,
  sequence_number: t.int(0),
  timestamp: t.time(),
  updates,
})
export type MembershipIndirectProbe = t.RecordOf<typeof membershipIndirectProbe>
