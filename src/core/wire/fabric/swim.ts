/**
 * The messages of SWIM failure detection: probes, acks, and the membership updates that are
 * piggybacked on both.
 *
 * The three message types are those that the protocol defines for `fabric-gossip` frames. The
 * members `updates` and `nack`, which the Python implementation does not know, are written only
 * when used and are sent only to nodes that announce `swim/1`.
 */
import * as t from '../codec/fields.ts'

/**
 * `node_confirmed` means that the member itself has refuted a suspicion. `node_recovered` means
 * that it answered after it had been suspected.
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
 * A claim about the state of one member. It is forwarded unchanged, so `source_node` is the node
 * that first made the claim.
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
  /**
   * Probes of type `direct` and `relayed` expect an ack. Those of type `news` and `view` only carry
   * `updates`.
   */
  probe_type: t.text(''),
  sequence_number: t.int(0),
  timestamp: t.time(),
  updates,
})
export type MembershipProbe = t.RecordOf<typeof membershipProbe>

/**
 * The reply from `source_node` to a probe from `target_node`. If `nack` is set, it comes from a
 * relay that is alive itself but got no answer from the probed node.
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

/** A request from `source_node` that `indirect_node` probe `target_node` on its behalf. */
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
