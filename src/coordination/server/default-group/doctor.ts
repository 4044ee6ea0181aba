/** The doctor's rules for the default group. */
import {
  doctorOf,
  type Examination,
  type FactsOf,
  factsOf,
  rule,
  shellCommand,
} from '../../../core/telemetry/index.ts'

const { flag, listOf, number, optional, record, text } = factsOf

/** A member that responds but lags behind the others. */
const behindFacts = record({
  node: text,
  /** The number of committed entries that the member lacks. */
  entries: number,
  /** False if the member has lost its log and receives snapshots instead. */
  has_log: flag,
})

const groupFacts = record({
  /** Absent if no leader is known. */
  leader: optional(text),
  /** The members that have no link to this node. */
  missing: listOf(text),
  /** The number of entries in the member's log. */
  entries: number,
  /** Why this node's member has stopped, if it has. */
  stopped: optional(text),
  /** The lagging members, as the leader sees them. Absent if this node is not the leader. */
  behind: optional(listOf(behindFacts)),
})
export type DefaultGroupFacts = FactsOf<typeof groupFacts>

const nodeFacts = record({
  /** Absent if the node is not a member. */
  raft: optional(groupFacts),
})
export type DefaultGroupNodeFacts = FactsOf<typeof nodeFacts>

/**
 * A log of this length takes a few hundred megabytes of memory, and a new member needs minutes to
 * receive it.
 */
const ENTRIES_MANY = 1_000_000

type Exam = Examination<DefaultGroupNodeFacts>
type MemberFacts = DefaultGroupFacts & { readonly node: string }

const membersIn = ({ nodes }: Exam): MemberFacts[] =>
  nodes.flatMap(({ node_id: node, raft }) => (raft === undefined ? [] : [{ node, ...raft }]))

/** Returns evidence for a group without a leader: which members the node cannot reach. */
export function reachOf({
  missing,
  node,
}: {
  readonly missing: readonly string[]
  readonly node: string
}): readonly string[] {
  return [
    missing.length === 0
      ? `${node}: all members can be reached`
      : `${node}: no link to ${missing.join(', ')}`,
  ]
}

/** Returns the lagging members, each with the leader that reports it. */
const behindIn = (exam: Exam) =>
  membersIn(exam).flatMap(({ behind = [], node: leader }) =>
    behind.map((member) => ({ ...member, leader })),
  )

const longestIn = (exam: Exam): MemberFacts[] =>
  membersIn(exam)
    .sort((a, b) => b.entries - a.entries)
    .slice(0, 1)
    .filter(({ entries }) => entries >= ENTRIES_MANY)

export const defaultGroupDoctor = doctorOf(nodeFacts, [
  rule({
    code: 'raft_no_leader',
    find: (exam: Exam) => {
      const members = membersIn(exam)
      return members.every(({ leader }) => leader === undefined) ? members.slice(0, 1) : []
    },
    severity: 'critical',
    subject: 'raft',
    summary:
      'The Raft group has no leader: no application can change the state that its members share.',
    evidence: reachOf,
    remedy:
      'Start the members that are down, or repair the network between them. A majority of the members must be able to reach each other.',
    command: ({ missing, node }) => shellCommand('mpreg explain peer', missing[0] ?? node),
    many: 'Raft groups have no leader',
  }),
  rule({
    code: 'raft_member_stopped',
    find: (exam: Exam) => membersIn(exam).filter(({ stopped }) => stopped !== undefined),
    severity: 'critical',
    summary: ({ node }) => `The member of ${node} in the Raft group has stopped.`,
    evidence: ({ node, stopped }) => [`${node}: ${stopped}`],
    remedy:
      'Fix the cause, which is most often its disk. If the member does not recover then, restart the node.',
    command: 'mpreg storage info',
    machine: ({ node }) => node,
    many: 'members of the Raft group have stopped',
  }),
  rule({
    code: 'raft_member_behind',
    find: (exam: Exam) => behindIn(exam).filter(({ has_log: hasLog }) => hasLog),
    severity: 'warning',
    summary: ({ node }) => `${node} is behind the other members of the Raft group.`,
    evidence: ({ entries, leader }) => [
      `${leader}: it has lacked entries for more than half a minute, now ${entries}`,
    ],
    remedy:
      'Look at its log for errors, and at the load of its machine. If it does not catch up, start it again.',
    command: 'mpreg storage info',
    machine: ({ node }) => node,
    many: 'members of the Raft group are behind',
  }),
  rule({
    code: 'raft_member_behind',
    find: (exam: Exam) => behindIn(exam).filter(({ has_log: hasLog }) => !hasLog),
    severity: 'warning',
    summary: ({ node }) =>
      `${node} has lost its Raft log: it has the state, but can neither lead nor confirm commands.`,
    evidence: ({ leader }) => [
      `${leader}: its log does not begin with the first entry, so a Python member gets snapshots from it`,
    ],
    remedy:
      'Move the leadership to a TypeScript node that has the whole log: call stepDown() on the group of the leader, or start the leader again.',
    command: ({ node }) => shellCommand('mpreg explain peer', node),
    many: 'members of the Raft group are behind',
  }),
  rule({
    code: 'raft_log_long',
    find: longestIn,
    severity: 'warning',
    subject: 'raft',
    summary: ({ entries }) =>
      `The log of the Raft group has ${entries} entries, and it never gets shorter.`,
    evidence: ({ node }) => [
      `${node}: the log keeps every command, since members of the Python implementation need all of them`,
    ],
    remedy:
      'Move frequently changing data to node.coordination or a queue, or start a new group with empty storage.',
    command: 'mpreg storage info',
    machine: ({ node }) => node,
    many: 'Raft groups have long logs',
  }),
])
