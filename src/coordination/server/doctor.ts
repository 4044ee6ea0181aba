/** The doctor's rules for coordination groups. Each cluster has its own group. */

import { foldIds } from '../../core/base/index.ts'
import {
  BLOCKING_LOCK_MS,
  BLOCKING_LOCKS_MAX,
  commands,
  doctorOf,
  type Examination,
  type FactsOf,
  factsOf,
  faults,
  rule,
  shellCommand,
  subjects,
} from '../../core/telemetry/index.ts'
import { reachOf } from './default-group/doctor.ts'

const { flag, listOf, number, optional, record, text, time } = factsOf

const coordinationFacts = record({
  /** Absent if no leader is known. */
  leader: optional(text),
  missing: listOf(text),
  /** Why this node's member has stopped, if it has. */
  stopped: optional(text),
  /** Whether the member has lost its storage. It resumes once it is added to the group again. */
  lost_storage: optional(flag),
  /** Whether the member has stopped because its stored log is an outdated copy. */
  older_log: optional(flag),
  /** The members listed in the node's settings. */
  members: listOf(text),
  /** The node's `coordination_rights` rules, as text. */
  rights: optional(text),
  /** The number of recent elections. */
  elections: number,
  /** How long the node's disk takes to persist a change. */
  disk_ms: optional(number),
  /** Whether the node is being taken out of service. */
  leaving: optional(flag),
  /** The locks that keep requests waiting. Only the leader knows them. */
  blocking_locks: optional(
    listOf(
      record({
        name: text,
        program: optional(text),
        since: time,
        waiting: number,
        callers: listOf(text),
      }),
    ),
  ),
})
export type CoordinationFacts = FactsOf<typeof coordinationFacts>

const nodeFacts = record({
  /** Absent if the node is not a member. */
  coordination: optional(coordinationFacts),
  /** Absent if the node stores nothing on disk. */
  storage: optional(record({ path: text })),
})
export type CoordinationNodeFacts = FactsOf<typeof nodeFacts>

/** More elections than this within the period that the facts cover are reported. */
const ELECTIONS_MAX = 5
/**
 * Followers start an election after 600 ms without a message, and they receive none while the
 * leader waits for its disk.
 */
const DISK_MS_MAX = 200
/** A member that is being restarted comes back within this time. */
const RESTART_SECONDS = 10

type Exam = Examination<CoordinationNodeFacts>

interface MemberFacts extends CoordinationFacts {
  readonly node: string
  readonly cluster: string
  /** The path of the member's storage. */
  readonly path: string | undefined
}

const membersIn = ({ nodes }: Exam): MemberFacts[] =>
  nodes.flatMap(({ cluster_id: cluster, coordination, node_id: node, storage }) =>
    coordination === undefined ? [] : [{ node, cluster, path: storage?.path, ...coordination }],
  )

const groupsIn = (exam: Exam): MemberFacts[][] => [
  ...Map.groupBy(membersIn(exam), ({ cluster }) => cluster).values(),
]

/** Returns the members that consider themselves the leader, each with its group. */
const leadersIn = (exam: Exam): { leader: MemberFacts; group: MemberFacts[] }[] =>
  groupsIn(exam).flatMap((group) => {
    const leader = group.find(({ leader: led, node }) => led === node)
    return leader === undefined ? [] : [{ leader, group }]
  })

/**
 * Returns whether the leader lost its link to a node only moments ago, as happens when the node is
 * restarted.
 */
function isRestarting({ nodes, sightings }: Exam, leader: string, node: string): boolean {
  const lostAt = sightings.get(node)?.find(({ by }) => by.node_id === leader)?.peer
    .link?.last_disconnect_at
  const now = nodes.find(({ node_id: id }) => id === leader)?.wall_clock
  return lostAt != null && now !== undefined && now - lostAt < RESTART_SECONDS
}

/** Adds whether all members that this one misses have said goodbye. */
function withStopped(exam: Exam, member: MemberFacts) {
  const { missing } = member
  return { ...member, departed: missing.length > 0 && missing.every((id) => exam.isDeparted(id)) }
}

/**
 * Finds groups whose members' settings differ. For each it returns the first member and one that
 * differs from it.
 */
function differingIn(exam: Exam): { first: MemberFacts; other: MemberFacts }[] {
  return groupsIn(exam).flatMap((group) => {
    const [first] = group as [MemberFacts]
    const other = group.find((member) => settingsOf(member) !== settingsOf(first))
    return other === undefined ? [] : [{ first, other }]
  })
}

function settingsOf({ members, rights = '' }: CoordinationFacts): string {
  return `${members.toSorted().join(' ')} ${rights}`
}

function differingSetting({ first, other }: { first: MemberFacts; other: MemberFacts }): string {
  const isSameList = settingsOf({ ...first, rights: '' }) === settingsOf({ ...other, rights: '' })
  return isSameList ? 'coordination_rights' : 'coordination_members'
}

/** Finds groups in which the nodes being taken out of service would leave no majority behind. */
function breakingDrainsIn(exam: Exam): { leaving: string[]; left: string[] }[] {
  return leadersIn(exam).flatMap(({ group, leader }) => {
    const all = leader.members
    const leaving = group.filter((member) => member.leaving === true).map(({ node }) => node)
    const left = all.filter((node) => !leaving.includes(node) && !leader.missing.includes(node))
    return leaving.length > 0 && 2 * left.length <= all.length ? [{ leaving, left }] : []
  })
}

const storageCommand = ({ path }: MemberFacts): string =>
  path === undefined ? 'mpreg storage info' : commands.storageInfo(path)

export const raftDoctor = doctorOf(nodeFacts, [
  rule({
    code: 'coordination_no_leader',
    find: (exam: Exam) =>
      groupsIn(exam)
        .filter((group) => group.every(({ leader }) => leader === undefined))
        .map(([first]) => withStopped(exam, first as MemberFacts)),
    severity: 'critical',
    subject: 'coordination',
    summary:
      'The coordination group has no leader: locks cannot be acquired, and shared settings cannot be changed.',
    detail: ({ departed, missing }) =>
      missing.length === 0
        ? undefined
        : `These members ${departed ? 'have been stopped' : 'are out of reach'}: ${missing.join(', ')}.`,
    evidence: reachOf,
    remedy: ({ departed }) =>
      `Start the members that are down${departed ? '' : ', or repair the network between them'}. A majority of the members must be able to reach each other.`,
    command: ({ node }) => shellCommand('mpreg raft status --url', node),
    causes: ({ cluster }) => [faults.leaderless(cluster), faults.callsFailing('lock_acquire')],
    effects: ({ members, missing, node: own }) => [
      ...missing.flatMap((node) => [faults.memberStopped(node), faults.nodeUnavailable(node)]),
      // The leader may be running while its messages do not arrive.
      ...members.filter((node) => node !== own).map((node) => faults.linkBroken(own, node)),
    ],
    many: 'coordination groups have no leader',
  }),
  rule({
    code: 'coordination_member_away',
    find: (exam: Exam) =>
      leadersIn(exam).flatMap(({ leader: { missing, node: leader } }) =>
        missing
          .filter((node) => !isRestarting(exam, leader, node))
          .map((node) => ({ leader, node })),
      ),
    severity: 'warning',
    summary: ({ node }) =>
      `${node} is unreachable in the coordination group. If another member fails, the group may lose its majority.`,
    evidence: ['the leader gets no answer from it'],
    remedy:
      'Start it again with its storage. If that is lost, start it with an empty one and run mpreg raft replace.',
    command: ({ node }) => shellCommand('mpreg explain peer', node),
    effects: ({ leader, node }) => [
      faults.memberStopped(node),
      faults.nodeUnavailable(node),
      faults.linkBroken(leader, node),
    ],
    many: 'members of the coordination group are unreachable',
  }),
  rule({
    code: 'coordination_member_stopped',
    find: (exam: Exam) =>
      membersIn(exam).filter(
        ({ older_log, stopped }) => stopped !== undefined && older_log !== true,
      ),
    severity: 'critical',
    summary: ({ lost_storage: isLost, node }) =>
      isLost === true
        ? `The member of ${node} in the coordination group has lost its storage, and does not vote.`
        : `The member of ${node} in the coordination group has stopped.`,
    evidence: ({ node, stopped }) => [`${node}: ${stopped}`],
    remedy: ({ lost_storage: isLost }) =>
      isLost === true
        ? 'Add it to the group again.'
        : 'Fix the cause, which is most often its disk. If the member does not recover then, restart the node.',
    command: (member) =>
      member.lost_storage === true
        ? shellCommand('mpreg raft replace', member.node)
        : storageCommand(member),
    machine: ({ lost_storage: isLost, node }) => (isLost === true ? undefined : node),
    causes: ({ node }) => [faults.memberStopped(node)],
    effects: ({ lost_storage: isLost, node }) =>
      isLost === true ? [] : [faults.storageFailing(node)],
    many: 'members of the coordination group have stopped',
  }),
  rule({
    code: 'coordination_log_older',
    find: (exam: Exam) =>
      membersIn(exam).filter(
        ({ older_log, stopped }) => stopped !== undefined && older_log === true,
      ),
    severity: 'critical',
    summary: ({ node }) =>
      `${node} was started with an older copy of its log, and takes no part in the coordination group.`,
    evidence: ({ node, stopped }) => [`${node}: ${stopped}`],
    remedy:
      'Stop the node, remove the file beside its database that ends in .raft-coordination.journal, start it, and add it to the group again.',
    command: ({ node }) => shellCommand('mpreg raft replace', node),
    causes: ({ node }) => [faults.memberStopped(node)],
    many: 'members of the coordination group have older copies of their logs',
  }),
  rule({
    code: 'coordination_elections_often',
    find: (exam: Exam) =>
      leadersIn(exam)
        .map(({ leader }) => leader)
        .filter(({ elections }) => elections > ELECTIONS_MAX),
    severity: 'warning',
    subject: 'coordination',
    summary:
      'The coordination group elects a leader again and again: each time, locks and settings wait for about a second.',
    evidence: ({ elections, node }) => [`${node}: ${elections} elections within an hour`],
    remedy: 'Look for members with a blocked event loop, a slow disk or unstable links.',
    command: ({ node }) => shellCommand('mpreg explain leader coordination --url', node),
    many: 'coordination groups elect leaders again and again',
  }),
  rule({
    code: 'coordination_disk_slow',
    find: (exam: Exam) => membersIn(exam).filter(({ disk_ms: ms = 0 }) => ms > DISK_MS_MAX),
    severity: 'warning',
    summary: ({ node }) =>
      `The disk of ${node} is slow: changes of the coordination group wait for it.`,
    evidence: ({ disk_ms: ms = 0, node }) => [
      `${node}: a change takes ${Math.round(ms)} ms to reach the disk`,
    ],
    remedy: 'Put the storage on a disk of its own, or stop other heavy writers on that disk.',
    command: storageCommand,
    machine: ({ node }) => node,
    many: 'members of the coordination group have slow disks',
  }),
  rule({
    code: 'coordination_settings_differ',
    find: differingIn,
    severity: 'warning',
    node: ({ other }) => other.node,
    summary: ({ first, other }) =>
      `${first.node} and ${other.node} have different settings for one coordination group.`,
    subjects: ({ first, other }) => [subjects.node(first.node), subjects.node(other.node)],
    evidence: (pair) => [`${differingSetting(pair)} differs`],
    remedy: (pair) =>
      `Set ${differingSetting(pair)} to the same value on all members, and restart those that you changed.`,
    command: ({ other }) => shellCommand('mpreg raft status --url', other.node),
    many: 'coordination groups have members with different settings',
  }),
  rule({
    code: 'coordination_drain_breaks',
    find: breakingDrainsIn,
    severity: 'warning',
    node: ({ leaving: [node = ''] }) => node,
    summary: ({ leaving }) =>
      `When ${leaving.join(' and ')} stops, the coordination group will lose its majority.`,
    subjects: ({ leaving }) => leaving.map((node) => subjects.node(node)),
    evidence: ({ left }) => [`left in service: ${left.join(', ') || 'none'}`],
    remedy: 'First start the members that are down, or undrain this one.',
    command: ({ leaving: [node = ''] }) => shellCommand('mpreg node undrain', node),
    many: 'drained nodes are needed for a majority',
  }),
  rule({
    code: 'lock_not_released',
    find: (exam: Exam) =>
      membersIn(exam).flatMap(({ blocking_locks: locks = [], cluster, node }) =>
        locks.map((lock) => ({ ...lock, cluster, node, open: waitingBehind(lock.name, locks) })),
      ),
    severity: 'warning',
    // A standby waits for the lock of a leader for ever, so this alone is no fault.
    minor: true,
    nodes: [],
    subject: ({ name }) => name,
    place: ({ cluster }) => cluster,
    since: ({ since }) => since,
    summary: ({ name, program = 'its holder' }) =>
      `Lock '${name}' is not released by ${program}, and other requests wait for it.`,
    subjects: [],
    evidence: ({ node, waiting }) => [
      `${node}: requests that have waited 10 s or more: ${waiting}`,
    ],
    remedy:
      'Look for a path on which the holder skips the release, and for locks that are taken in different orders. Stopping the holder frees the lock.',
    command: ({ name }) => shellCommand('mpreg explain lock', name),
    stuck: ({ name }) => ({ kind: 'lock', name: foldIds(name) }),
    explainsCases: ({ open }) =>
      open === undefined ? undefined : { open, perSecond: (1000 * open) / BLOCKING_LOCK_MS },
    causes: ({ name, open }) => [
      faults.lockKept(foldIds(name)),
      // One lock of many reaches the callers only through the finding about all their requests.
      ...(open === undefined
        ? [faults.delayed({ kind: 'lock', name: foldIds(name), operation: 'acquire' })]
        : []),
    ],
  }),
])

/**
 * Counts the requests behind the kept locks that are measured under one name. Returns undefined if
 * these may be all of its requests, because the name has no ids or the list was cut short.
 */
function waitingBehind(
  name: string,
  locks: NonNullable<CoordinationFacts['blocking_locks']>,
): number | undefined {
  const alike = locks.filter((lock) => foldIds(lock.name) === foldIds(name))
  if (foldIds(name) === name || locks.length >= BLOCKING_LOCKS_MAX) return undefined
  return alike.reduce((sum, { waiting }) => sum + waiting, 0)
}
