/** Reports on this node's member for `mpreg raft status`, the dashboard, metrics and the doctor. */
import type { SystemHost, SystemTableRow } from '../../cluster/contract/index.ts'
import type { CoordinationMember } from './coordination-member.ts'
import { lockRows, settingRows } from './page.ts'
import { nodeOf } from './raft/bootstrap.ts'
import type { OtherMembers } from './requests/other-members.ts'

/** How long to wait for the leader's additions to another member's status. */
const STATUS_MS = 2_000
/** Elections within this time are counted for the doctor. */
const ELECTIONS_WITHIN_SECONDS = 3_600

export class MemberReport {
  readonly #host: SystemHost
  readonly #member: CoordinationMember
  readonly #others: OtherMembers

  constructor(host: SystemHost, member: CoordinationMember, others: OtherMembers) {
    this.#host = host
    this.#member = member
    this.#others = others
  }

  /** Returns the status of the group as far as this node knows it. */
  status() {
    const { group, leader = null, node, stoppedBecause, term, waitsBecause } = this.#member
    const role = group?.member.role ?? 'waits for all members'
    return {
      node,
      role: stoppedBecause === undefined ? role : 'stopped',
      leader,
      term,
      commit_index: group?.member.commitIndex ?? 0,
      applied_index: group?.appliedIndex ?? 0,
      members: this.#memberStates(),
      missing: this.#member.unreachable().missing,
      waits_because: waitsBecause,
      stopped_because: stoppedBecause,
    }
  }

  /**
   * Returns the status including the other members' progress, which only the leader knows.
   * @param isOwn If true, returns only this node's own view without asking the leader.
   */
  async sharedStatus(isOwn: boolean) {
    const own = this.status()
    if (isOwn || own.leader === null || own.leader === own.node) return own
    try {
      const led = (await this.#others.call(
        own.leader,
        'raft_status',
        [true],
        STATUS_MS,
      )) as typeof own
      return led.role === 'leader' ? { ...own, members: led.members, missing: led.missing } : own
    } catch {
      // The leader has just stopped.
      return own
    }
  }

  rows(type: string): readonly SystemTableRow[] {
    const { group, machine } = this.#member
    if (type === 'coordination_members') return [this.#row()]
    // Only the leader reports locks and settings, because other members may be behind.
    if (group?.member.role !== 'leader') return []
    return type === 'locks' ? lockRows(machine.locks.all()) : settingRows(machine.keyValues.all())
  }

  snapshot() {
    const { group, leaders, machine } = this.#member
    return {
      role: group?.member.role ?? 'follower',
      term: group?.member.term ?? 0,
      commitIndex: group?.member.commitIndex ?? 0,
      appliedIndex: group?.appliedIndex ?? 0,
      keys: machine.keyValues.size,
      leaderChanges: leaders.filter(({ node }) => node !== null).length,
      /** Undefined until the group has started. */
      counts: group?.member.counts,
    }
  }

  /**
   * Returns the facts for the doctor.
   * @param isLeaving Whether the node is being taken out of service.
   */
  facts(isLeaving: boolean) {
    const { env, settings } = this.#host
    const { diskMs, hasOlderLog, leader, leaders, lostStorage, nodes } = this.#member
    const rights = settings.coordinationRights
    const sinceSeconds = env.clock.wall() - ELECTIONS_WITHIN_SECONDS
    return {
      missing: this.#member.unreachable().missing,
      leader,
      stopped: this.#member.stoppedBecause ?? lostStorage ?? this.#member.storageTrouble,
      lost_storage: lostStorage === undefined ? undefined : true,
      older_log: hasOlderLog || undefined,
      members: nodes,
      rights: rights.length === 0 ? undefined : JSON.stringify(rights),
      elections: leaders.filter(({ at, node }) => node !== null && at > sinceSeconds).length,
      disk_ms: diskMs,
      leaving: isLeaving,
      blocking_locks: this.#member.lockMeters?.blocking(),
    }
  }

  #row(): SystemTableRow {
    const status = this.status()
    return {
      ...stateOf(status),
      since: this.#member.leaders.at(-1)?.at ?? null,
      term: status.term,
      committed: status.commit_index,
      applied: status.applied_index,
    }
  }

  #memberStates() {
    const { group, id, members } = this.#member
    const { leadership, log } = group?.member ?? {}
    const nowMs = this.#host.env.clock.monotonic()
    return [...members.voters, ...members.learners].map((name) => {
      const contactMs = leadership?.lastContactMs(name)
      return {
        node: nodeOf(name),
        votes: members.voters.includes(name),
        // Only the leader knows `match_index` and `silent_seconds`.
        match_index: leadership && (name === id ? log?.lastIndex : leadership.matchIndexOf(name)),
        silent_seconds: contactMs === undefined ? undefined : (nowMs - contactMs) / 1000,
      }
    })
  }
}

function stateOf({
  leader,
  role,
  stopped_because: stopped,
  waits_because: waits,
}: ReturnType<MemberReport['status']>) {
  if (stopped !== undefined) return { mark: 'critical', state: `has stopped: ${stopped}` } as const
  if (leader === null) return { mark: 'warning', state: waits ?? 'knows no leader' } as const
  return { mark: 'ok', state: role === 'leader' ? 'leads' : `follows ${leader}` } as const
}
