/**
 * Why a member can not lead, or not even start. What programs catch is in
 * wire/systems/coordination-errors.ts.
 */
import { MpregError } from '../../wire/index.ts'

/** Another member leads. */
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
 * Another leader took over before a majority had the change. It was not made, and never will be.
 */
export class SupersededError extends NotLeaderError {
  override readonly name = 'SupersededError'
  override readonly code = 'superseded'
}

/** The node of the program has stopped. Another attempt is of no use. */
export class NodeStoppedError extends MpregError {
  override readonly name = 'NodeStoppedError'
  readonly code = 'node_stopped'

  constructor() {
    super('the node has stopped: end what uses its coordination before node.stop()')
  }
}

/** JSON can not carry a command, or it is too large. Nothing was changed. */
export class RaftCommandError extends MpregError {
  override readonly name = 'RaftCommandError'
  readonly code = 'invalid_raft_command'
}

/**
 * The stored state of a member makes no sense. It does not start: with a wrong vote or a gap in its
 * log it would harm the others.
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

/** @param storage what has to be removed */
export function damageAdvice(damage: string, storage: string): string {
  return `the stored state of the coordination group is damaged: ${damage}. Remove ${storage}, start the node, and run: mpreg raft replace NODE`
}

/** The settings of a node do not let it have a member. */
export class CoordinationSetupError extends MpregError {
  override readonly name = 'CoordinationSetupError'
  readonly code = 'coordination_setup'
}
