/** Lets one member continue alone after a majority of the members has been permanently lost. */
import { CoordinationInputError } from '../../../core/wire/index.ts'
import type { CoordinationMachine } from '../state-machine.ts'
import { nodeOf } from './bootstrap.ts'
import { majorityOf } from './leadership.ts'
import type { Member } from './member.ts'
import type { Members, Snapshot } from './messages.ts'

export interface RecoveryQuestion {
  readonly self: string
  readonly member: Pick<Member, 'leader' | 'members'>
  /** The nodes whose members are declared lost. */
  readonly lost: readonly string[]
  readonly isConnected: (node: string) => boolean
}

/**
 * Checks that a recovery is safe. If the old group could still work, there would be two groups that
 * both grant the same lock.
 * @throws {CoordinationInputError} If the recovery must be refused.
 */
export function checkRecovery({ isConnected, lost, member, self }: RecoveryQuestion): void {
  const refuse = (why: string): never => {
    throw new CoordinationInputError(why)
  }
  if (member.leader !== null)
    refuse(
      `${nodeOf(member.leader)} leads, so the group works: mpreg raft replace takes in a single member that is lost`,
    )
  const nodes = member.members.voters.map(nodeOf)
  for (const node of lost) {
    if (!nodes.includes(node))
      refuse(`${node} is not a member of this group: its members are ${nodes.join(', ')}`)
    if (node === self)
      refuse(`${node} cannot be declared lost by itself: name a surviving member with --url`)
    if (isConnected(node))
      refuse(`${node} is running: only members that are permanently lost can be removed`)
  }
  const left = nodes.filter((node) => !lost.includes(node))
  if (left.length >= majorityOf(nodes.length))
    refuse(`${left.join(', ')} are a majority: start them, and the group recovers by itself`)
}

/**
 * Builds the initial state of the new single-member group from everything that this member has.
 * Entries that may not have been committed are applied too, because a lost member may have
 * acknowledged them.
 */
export function survivingSnapshot(
  { log, term }: Pick<Member, 'log' | 'term'>,
  appliedIndex: number,
  machine: CoordinationMachine,
  members: Members,
): Snapshot {
  for (const { command, index, type } of log.from(appliedIndex + 1))
    if (type === 'command') machine.apply(command, index)
  // The lost members may have issued higher revisions, so jump ahead of them.
  machine.raise(machine.revision)
  return { index: log.lastIndex + 1, term: term + 1, members, state: machine.save() }
}
