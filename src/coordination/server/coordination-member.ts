/**
 * Manages the lifecycle of this node's member of the coordination group. The member loads its
 * storage, takes part in bootstrapping the group if none exists yet, and then runs as a Raft member
 * (see raft/group.ts). While it is the leader, it also answers the requests of applications (see
 * requests/leader-service.ts).
 */

import type { FabricHost, SystemHost } from '../../cluster/contract/index.ts'
import { comparableNodeUrl, type LogScope } from '../../core/base/index.ts'
import { CoordinationInputError } from '../../core/wire/index.ts'
import { CoordinationSetupError, DamagedMemberError, NotLeaderError } from './errors.ts'
import type { ExplainedLeader } from './explain.ts'
import { LockMeters } from './locks/lock-meters.ts'
import { Bootstrap, memberId, nodeOf } from './raft/bootstrap.ts'
import { ElectionLines } from './raft/election-lines.ts'
import { Group } from './raft/group.ts'
import { OlderLogError } from './raft/member.ts'
import type { Members, Outgoing, RaftFrame } from './raft/messages.ts'
import { checkRecovery, survivingSnapshot } from './raft/recovery.ts'
import { TIMING } from './raft/timing.ts'
import { RaftTransport } from './raft/transport.ts'
import { LeaderService } from './requests/leader-service.ts'
import type { MemberFound, OtherMembers } from './requests/other-members.ts'
import type { CoordinationAnswers, CoordinationRequest } from './requests/requests.ts'
import { CoordinationMachine, type Result } from './state-machine.ts'
import { MemberStore, type StoredMember } from './storage/member-store.ts'
import { TimedStore } from './storage/timed-store.ts'

const GROUP = 'coordination'
/** How long a node that has just started may take to respond. */
const MEMBER_MS = 10_000
const MEMBER_RETRY_MS = 200
/**
 * A member that has not responded for this long counts as unreachable rather than briefly stalled.
 * Heartbeats are sent several times a second.
 */
const SILENT_MS = 3_000
/** The number of recent leader changes that `mpreg explain leader` shows. */
const LEADERS_MAX = 20

export class CoordinationMember {
  /** The normalized URLs of the nodes in `coordination_members`. */
  readonly nodes: readonly string[]
  readonly machine = new CoordinationMachine()
  /** The leader changes that this node has seen, oldest first. */
  readonly leaders: ExplainedLeader[] = []
  /** Undefined if the node takes no measurements. */
  readonly lockMeters: LockMeters | undefined
  readonly #host: SystemHost
  readonly #others: OtherMembers
  readonly #log: LogScope
  /**
   * `#store` and `#disk` are set by {@link restore}, because a node does not touch its storage
   * before it starts.
   */
  #store: MemberStore | undefined
  #disk: TimedStore | undefined
  /**
   * The member id. It also identifies the member's storage, so a node that loses its storage comes
   * back as a different member.
   */
  #id = ''
  /** The node's normalized URL, which is set once the node has its address. */
  #node: string | undefined
  #stored: StoredMember | undefined
  #transport: RaftTransport | undefined
  #bootstrap: Bootstrap | undefined
  /** The running Raft group, or undefined until it has started. */
  #group: Group<readonly Result[]> | undefined
  #leaderService: LeaderService | undefined
  /** The error that stopped the member, if any. */
  #stopCause: Error | undefined
  /** Whether the group knows this node by an earlier member id whose storage has been lost. */
  #isReplaceable = false
  #isStopped = false

  constructor(host: SystemHost, others: OtherMembers) {
    const { env, settings } = host
    this.#host = host
    this.lockMeters = host.work && new LockMeters(env.clock, host.work)
    this.#others = others
    this.#log = env.log.scope('raft.impl')
    this.nodes = settings.coordinationMembers.map(comparableNodeUrl)
  }

  get id(): string {
    return this.#id
  }

  get node(): string {
    return this.#node ?? comparableNodeUrl(this.#host.nodeId())
  }

  get group(): Group<readonly Result[]> | undefined {
    return this.#group
  }

  /** The URL of the leader's node, or undefined if this node knows of no leader. */
  get leader(): string | undefined {
    const leader = this.#group?.member.leader
    return leader == null ? undefined : nodeOf(leader)
  }

  get term(): number {
    return this.#group?.member.term ?? this.#stored?.term ?? 0
  }

  get members(): Members {
    return this.#group?.member.members ?? this.#stored?.members ?? { voters: [], learners: [] }
  }

  /** Whether this member has ever taken part in a group. */
  get isUsed(): boolean {
    return this.term > 0
  }

  /** The average duration of a write to the disk. */
  get diskMs(): number | undefined {
    return this.#disk?.averageMs
  }

  /** Whether the member's node has stopped. */
  get isStopped(): boolean {
    return this.#isStopped
  }

  get stoppedBecause(): string | undefined {
    return this.#stopCause?.message
  }

  get hasOlderLog(): boolean {
    return this.#stopCause instanceof OlderLogError
  }

  /**
   * An error message if this node has lost the storage that the group knows it by. It is undefined
   * if the storage is the right one or there is no group yet.
   */
  get lostStorage(): string | undefined {
    return this.#isReplaceable && !this.isUsed
      ? `the storage of this node is not the one that the group knows: run mpreg raft replace ${this.node}`
      : undefined
  }

  get storageTrouble(): string | undefined {
    return this.#store?.trouble()
  }

  /** Why the group has not formed yet, as far as this node knows. */
  get waitsBecause(): string | undefined {
    const python = this.nodes.find((node) => this.#others.isPython(node))
    if (python !== undefined) return pythonProblem(python)
    return this.lostStorage ?? this.storageTrouble ?? this.#bootstrap?.problem()
  }

  // --- Lifecycle ---

  /**
   * Loads the member's stored state. Rejects with `CoordinationSetupError` if the node has no
   * durable storage, and with `DamagedMemberError` if the state is corrupt.
   */
  async restore(): Promise<void> {
    const { env } = this.#host
    const storage = this.#host.storage()
    if (storage?.isDurable !== true)
      throw new CoordinationSetupError(
        'coordination_members needs a storage, so that no vote is forgotten: set persistence_config with mode sqlite, or --persistence-mode sqlite',
      )
    this.#store = new MemberStore(storage, GROUP, env.log.scope('raft.storage'))
    this.#disk = new TimedStore(this.#store, env.clock)
    try {
      this.#stored = await this.#store.load(true)
    } catch (error) {
      if (!(error instanceof DamagedMemberError)) throw error
      const advice = error.message.replace(/NODE$/, this.node)
      throw new DamagedMemberError(error.damage, { cause: error }, advice)
    }
  }

  /**
   * Connects the member to the fabric.
   * @throws {CoordinationSetupError} If `coordination_members` does not list this node, or the
   *   storage belongs to another node.
   */
  join({ nodeId, router }: FabricHost): void {
    const { env } = this.#host
    this.#node = comparableNodeUrl(nodeId)
    if (!this.nodes.includes(this.node))
      throw new CoordinationSetupError(
        `coordination_members has ${this.nodes.join(', ')}, and not this node, ${this.node}: list it by this URL on all members, or leave the setting out here`,
      )
    this.#id = this.#stored?.id ?? this.#newId()
    if (nodeOf(this.#id) !== this.node)
      throw new CoordinationSetupError(
        `the storage belongs to member ${nodeOf(this.#id)}, and this node is ${this.node}: start it with that URL, or with another directory`,
      )
    this.#transport = new RaftTransport(env, router)
    this.#bootstrap = new Bootstrap({
      env,
      id: this.#id,
      nodes: this.nodes,
      isUsed: () => this.isUsed,
      found: (members) => this.#storeInitialMembers(members),
      begin: () => this.#begin(true),
      send: (node, body) => {
        if (!this.#others.isPython(node))
          this.#transport?.send(node, { from: this.#id, to: node, body })
      },
    })
  }

  start(): void {
    if (this.isUsed) this.#begin(false)
    else this.#bootstrap?.start()
  }

  /** Transfers the leadership, so that another member leads before this one stops responding. */
  drain(): void {
    if (this.#group?.member.role === 'leader') this.#group.transferLeadership()
  }

  stop(): void {
    this.#isStopped = true
    this.#bootstrap?.stop()
    this.#leaderService?.stop()
    this.#group?.stop()
  }

  // --- Messages and requests ---

  receive(message: Parameters<RaftTransport['read']>[0]): void {
    const frame = this.#transport?.read(message)
    if (frame === undefined) return
    const { body, from, to } = frame
    if ('founding' in body) return this.#bootstrap?.receive(nodeOf(from), body)
    if (to !== this.#id) return this.#skip(frame)
    if (this.#group !== undefined) return this.#group.receive(from, body)
    // A Raft message shows that the group is running, so start. This member has either just been
    // added or was waiting for the first leader.
    if (this.#stored !== undefined) this.#begin(false)
    else void this.#storeInitialMembers({ voters: [], learners: [] }).then(() => this.#begin(false))
  }

  /**
   * Answers a request as the leader. Rejects with `NotLeaderError`, or with the errors of
   * {@link LeaderService.answer}.
   */
  async answer(
    request: CoordinationRequest,
    timeoutMs: number,
  ): Promise<CoordinationAnswers[keyof CoordinationAnswers]> {
    if (this.#leaderService === undefined) throw new NotLeaderError(null)
    return this.#leaderService.answer(request, timeoutMs)
  }

  /**
   * Returns the members that this node cannot reach or that do not respond to the leader, and the
   * total number of members.
   */
  unreachable(): { readonly missing: readonly string[]; readonly members: number } {
    const missing = this.#bootstrap?.missing() ?? []
    const unlinked = this.nodes.filter((node) => node !== this.node && !this.#others.isLinked(node))
    return {
      missing: [...new Set([...missing, ...unlinked, ...this.#unresponsiveMembers()])],
      members: this.nodes.length,
    }
  }

  // --- Repair ---

  /**
   * Asks a node which member it currently runs. Rejects with `CoordinationInputError` if the node
   * is not listed or does not respond.
   */
  async memberOf(node: string, timeoutMs: number): Promise<MemberFound> {
    const { clock, timers } = this.#host.env
    const url = comparableNodeUrl(node)
    if (!this.nodes.includes(url))
      throw new CoordinationInputError(
        `${node} is not a member: coordination_members has ${this.nodes.join(', ')}`,
      )
    if (url === this.node) return { member: this.#id, isEmpty: !this.isUsed }
    // Retry for a while, because a node that has just started may not have a link yet.
    const untilMs = clock.monotonic() + Math.min(MEMBER_MS, timeoutMs - MEMBER_RETRY_MS)
    for (;;) {
      try {
        return (await this.#others.call(url, 'raft_member', [], timeoutMs)) as MemberFound
      } catch (error) {
        if (clock.monotonic() >= untilMs)
          throw new CoordinationInputError(
            `${node} does not answer: start it first, with an empty storage`,
            { cause: error },
          )
        await new Promise<void>((resolve) => void timers.after(MEMBER_RETRY_MS, resolve))
      }
    }
  }

  /**
   * Starts a new group from this member's state alone, after a majority of the members has been
   * permanently lost.
   */
  async recover(lost: readonly string[]): Promise<void> {
    if (this.#group === undefined || this.#store === undefined || !this.isUsed)
      throw new CoordinationInputError(
        `${this.node} has no state of a group: ask a member that has one, by --url`,
      )
    const { appliedIndex, member } = this.#group
    checkRecovery({
      self: this.node,
      member,
      lost: lost.map(comparableNodeUrl),
      isConnected: (node) => this.#others.isLinked(node),
    })
    this.#leaderService?.stop()
    this.#group.stop()
    // Use a new id, so that lost members that return with their old storage cannot reach this one.
    this.#id = this.#newId()
    const members = { voters: [this.#id], learners: [] }
    const snapshot = survivingSnapshot(member, appliedIndex, this.machine, members)
    this.#stored = await this.#store.found(this.#id, members, snapshot)
    this.#group = undefined
    this.#log.warn(`the coordination group restarts with only this member lost=${lost.join(',')}`)
    this.#begin(true)
  }

  #newId(): string {
    return memberId(this.node, Buffer.from(this.#host.env.random.bytes(6)).toString('hex'))
  }

  /** Stores the group's initial membership. */
  async #storeInitialMembers(members: Members): Promise<void> {
    this.#stored = await this.#store?.found(this.#id, members)
  }

  /**
   * Starts the stored member.
   * @param isFirst Whether it becomes a candidate immediately.
   */
  #begin(isFirst: boolean): void {
    if (this.#group !== undefined || this.#stored === undefined || this.#disk === undefined) return
    const { diagnostics, env, settings } = this.#host
    const answerTimeoutMs = 1000 * settings.fabricRaftRequestTimeoutSeconds
    const timing = { ...TIMING, answerTimeoutMs: () => answerTimeoutMs }
    const lines = new ElectionLines(env.clock, diagnostics, timing)
    const group: Group<readonly Result[]> = new Group<readonly Result[]>(
      {
        env,
        timing,
        store: this.#disk,
        machine: this.machine,
        send: (message) => this.#send(message),
        changed: () => this.#changed(),
        ended: (cause) => this.#stopped(cause),
        observe: (event, nowMs) => lines.observe(group.member, event, nowMs),
      },
      this.#stored,
    )
    this.#group = group
    this.#leaderService = new LeaderService(env, group, this.machine, this.lockMeters)
    group.start(isFirst)
    lines.started(group.member)
  }

  #send({ to, ...body }: Outgoing): void {
    this.#transport?.send(nodeOf(to), { from: this.#id, to, body })
  }

  /** Called when entries were applied or the leader changed. */
  #changed(): void {
    this.#leaderService?.changed()
    const { leader: node = null, term } = this
    const last = this.leaders.at(-1)
    if (last?.node === node && last?.term === term) return
    this.#others.leaderChanged()
    this.leaders.push({ node, term, at: this.#host.env.clock.wall() })
    if (this.leaders.length > LEADERS_MAX) this.leaders.shift()
    this.#log.info(node === null ? `no leader term=${term}` : `leader=${node} term=${term}`)
  }

  #stopped(cause: unknown): void {
    this.#stopCause = cause instanceof Error ? cause : new Error(String(cause))
    this.#log.error(
      'the member of the coordination group has stopped, because it cannot continue safely',
      cause,
    )
    this.#leaderService?.stop()
  }

  /** Ignores a message addressed to the member that this node had before it lost its storage. */
  #skip({ from, to }: RaftFrame): void {
    if (!this.isUsed && !this.#isReplaceable) {
      this.#isReplaceable = true
      this.#log.error(
        `this node has lost the storage that the coordination group knows it by: run mpreg raft replace ${this.node}`,
      )
    }
    if (this.#log.debugOn)
      this.#log.debug(
        `message skipped from=${from} reason=for an earlier storage of this node, ${to}`,
      )
  }

  /**
   * Returns the members that do not respond to the leader, even if their nodes are linked. The list
   * is empty unless this node is the leader.
   */
  #unresponsiveMembers(): string[] {
    const { leadership, members } = this.#group?.member ?? {}
    if (leadership === undefined || members === undefined) return []
    const sinceMs = this.#host.env.clock.monotonic() - SILENT_MS
    return [...members.voters, ...members.learners]
      .filter((id) => (leadership.lastContactMs(id) ?? sinceMs) < sinceMs)
      .map(nodeOf)
  }
}

/**
 * Returns the message that explains why no group can form while `coordination_members` lists a
 * Python node.
 */
export function pythonProblem(node: string): string {
  return `${node} is a node of the Python implementation, which has no locks and shared settings: take it out of coordination_members on all members`
}
