/**
 * The errors of a member that cannot act as leader or cannot start. The errors that applications
 * catch are in wire/systems/coordination-errors.ts.
 */
import { MpregError } from '../../core/wire/index.ts'

/** This member is not the leader. */
export class NotLeaderError extends MpregError {
  override readonly name: string = 'NotLeaderError'
  readonly code: string = 'not_leader'
  readonly leader: string | null

  constructor(leader: string | null) {
    super(leader === null ? 'no leader is known here' : `${leader} leads, not this node`)
    this.leader = leader
  }
}

/**
 * Another leader took over before a majority had stored the change. The change was not applied and
 * never will be.
 */
export class SupersededError extends NotLeaderError {
  override readonly name = 'SupersededError'
  override readonly code = 'superseded'
}

/** The application's node has stopped, so retrying is pointless. */
export class NodeStoppedError extends MpregError {
  override readonly name = 'NodeStoppedError'
  readonly code = 'node_stopped'

  constructor() {
    super('the node has stopped: end what uses its coordination before node.stop()')
  }
}

/** A command is too large or cannot be represented as JSON. Nothing was changed. */
export class RaftCommandError extends MpregError {
  override readonly name = 'RaftCommandError'
  readonly code = 'invalid_raft_command'
}

/**
 * A member's stored state is corrupt. The member refuses to start, because a wrong vote or a gap in
 * its log could harm the other members.
 */
export class DamagedMemberError extends MpregError {
  override readonly name = 'DamagedMemberError'
  readonly code = 'raft_state_damaged'
  readonly damage: string

  constructor(
    damage: string,
    options?: ErrorOptions,
    advice = damageAdvice(damage, 'its storage'),
  ) {
    super(advice, options)
    this.damage = damage
  }
}

/**
 * Returns the instructions for repairing a member whose state is corrupt.
 * @param storage A description of what the operator must remove.
 */
export function damageAdvice(damage: string, storage: string): string {
  return `the stored state of the coordination group is damaged: ${damage}. Remove ${storage}, start the node, and run: mpreg raft replace NODE`
}

/** The node's settings do not allow it to run a member. */
export class CoordinationSetupError extends MpregError {
  override readonly name = 'CoordinationSetupError'
  readonly code = 'coordination_setup'
}
