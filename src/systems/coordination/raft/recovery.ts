/** What one member goes on with when most others are lost for good. */
import { CoordinationInputError } from '../../../wire/index.ts'
import type { CoordinationMachine } from '../state-machine.ts'
import { nodeOf } from './bootstrap.ts'
import { majorityOf } from './leadership.ts'
import type { Member } from './member.ts'
import type { Members, Snapshot } from './messages.ts'

export interface RecoveryQuestion {
  readonly self: string
  readonly member: Pick<Member, 'leader' | 'members'>
  /** Nodes whose members are given up. */
  readonly lost: readonly string[]
  readonly isConnected: (node: string) => boolean
}

/**
 * Two groups would each give away the same lock.
 * @throws CoordinationInputError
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
      refuse(`${node} is no member of this group: its members are ${nodes.join(', ')}`)
    if (node === self) refuse(`${node} can not give itself up: ask a member that is left, by --url`)
    if (isConnected(node)) refuse(`${node} runs: only members that are gone for good are given up`)
  }
  const left = nodes.filter((node) => !lost.includes(node))
  if (left.length >= majorityOf(nodes.length))
    refuse(`${left.join(', ')} are a majority: start them, and they go on by themselves`)
}

/**
 * The state of a group of one: all that this member has. Entries of which it does not know whether
 * they were committed are kept, since a member that is lost may have acknowledged them.
 */
export function survivingSnapshot(
  { log, term }: Pick<Member, 'log' | 'term'>,
  appliedIndex: number,
  machine: CoordinationMachine,
  members: Members,
): Snapshot {
  for (const { command, index, type } of log.from(appliedIndex + 1))
    if (type === 'command') machine.apply(command, index)
  // The lost ones may have gone on further.
  machine.raise(machine.revision)
  return { index: log.lastIndex + 1, term: term + 1, members, state: machine.save() }
}
