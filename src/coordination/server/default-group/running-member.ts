/** Runs this node's member of the default group. */

import type { FabricHost, SystemHost } from '../../../cluster/contract/index.ts'
import { comparableNodeUrl, type LogScope } from '../../../core/base/index.ts'
import type { FabricMessage, PayloadScan } from '../../../core/wire/index.ts'
import { CoordinationSetupError, DamagedMemberError } from '../errors.ts'
import { ElectionLines } from '../raft/election-lines.ts'
import { Group } from '../raft/group.ts'
import type { LaggingFollower } from '../raft/leadership.ts'
import type { Member } from '../raft/member.ts'
import type { Members } from '../raft/messages.ts'
import { mixedTiming, RAFT_TIMES, type RaftTimes } from '../raft/mixed-timing.ts'
import type { Timing } from '../raft/timing.ts'
import { MemberStore, type StoredMember } from '../storage/member-store.ts'
import type { ProgramGroup } from './program-group.ts'
import { type Outcome, programMachine } from './program-machine.ts'
import { createStoredForm, readPythonState } from './stored-form.ts'
import { PythonTransport } from './transport.ts'
import { WaitingMember } from './waiting-member.ts'

const GROUP = 'default'

export class RunningMember {
  readonly #host: SystemHost
  readonly #log: LogScope
  readonly #store: MemberStore
  /** The normalized URLs of all members. */
  readonly #members: readonly string[]
  #stored: StoredMember | undefined
  /** The URL of this node, or an empty string until it is known. */
  #self = ''
  #fabric: FabricHost | undefined
  #transport: PythonTransport | undefined
  /** Votes and stores entries until the application joins. */
  #waiting: WaitingMember | undefined
  #program: ProgramGroup | undefined
  #group: Group<Outcome> | undefined
  #stoppedBecause: string | undefined
  /** Whether the warning that the application must join has been logged. */
  #isWarned = false

  private constructor(host: SystemHost, store: MemberStore, stored: StoredMember | undefined) {
    this.#host = host
    this.#log = host.env.log.scope('raft.impl')
    this.#store = store
    this.#stored = stored
    this.#members = host.settings.raftMembers.map(comparableNodeUrl)
  }

  /**
   * Loads the member's stored state. Rejects with `CoordinationSetupError` if the node's settings
   * do not allow a member, and with `DamagedMemberError` if the state is corrupt.
   */
  static async open(host: SystemHost): Promise<RunningMember> {
    const { env, settings } = host
    if (!settings.fabricRoutingEnabled)
      throw new CoordinationSetupError(
        'raft_members needs fabric_routing_enabled, without which no Raft messages are sent',
      )
    const storage = host.storage()
    if (storage?.isDurable !== true)
      throw new CoordinationSetupError(
        'raft_members needs a storage, so that no vote is forgotten: set persistence_config with mode sqlite, or --persistence-mode sqlite',
      )
    const report = env.log.scope('raft.storage')
    const store = new MemberStore(storage, GROUP, report, createStoredForm(env))
    const stored = await store.load().catch((error) => {
      throw error instanceof DamagedMemberError
        ? damaged('the stored state of this member', error)
        : error
    })
    return new RunningMember(host, store, stored)
  }

  /** Why the member has stopped, if it cannot continue. */
  get stoppedBecause(): string | undefined {
    return this.#stoppedBecause
  }

  /**
   * Connects the member to the fabric.
   * @throws {CoordinationSetupError} If `raft_members` does not list this node, or the storage
   *   belongs to another node.
   */
  join(fabric: FabricHost): void {
    const { env, settings } = this.#host
    const { catalog, links, nodeId, peers, router } = fabric
    const urls = settings.raftMembers.join(', ')
    this.#fabric = fabric
    this.#self = comparableNodeUrl(nodeId)
    if (!this.#members.includes(this.#self))
      throw new CoordinationSetupError(
        `raft_members has ${urls}, and not this node, ${nodeId}: list it by this URL on all members, or leave the setting out here`,
      )
    if (this.#stored !== undefined && this.#stored.id !== this.#self)
      throw new CoordinationSetupError(
        `the storage belongs to member ${this.#stored.id}, and this node is ${this.#self}: start it with that URL, or with another directory`,
      )
    this.#transport = new PythonTransport({
      env,
      nodeId,
      router,
      others: this.#others,
      idOf: (url) => peers.resolve(url),
      clusterOf: (node) =>
        links.clusterOf(node) ?? catalog.node(node)?.cluster_id ?? settings.clusterId,
    })
  }

  /**
   * Called when the node is running but its application has not joined yet. The stored member then
   * takes part without the application.
   */
  awaitProgram(): void {
    // Without stored state the member must not vote yet, because the application may still supply a
    // Python member's state, including a vote already cast.
    if (this.#stored === undefined) return
    this.#waiting = new WaitingMember(
      {
        env: this.#host.env,
        store: this.#store,
        refused: (cause) => this.#refused(cause),
        timing: this.#timingOf(RAFT_TIMES),
        send: (message) => this.#transport?.send(message),
        ended: (cause) => this.#stopped(cause),
      },
      { ...this.#stored, members: this.#configured },
    )
  }

  /**
   * Called when the node is running and its application has joined. Rejects if the state cannot be
   * imported or stored.
   */
  async begin(program: ProgramGroup): Promise<void> {
    this.#program = program
    if (this.#waiting !== undefined) this.#stored = await this.#waiting.end()
    this.#waiting = undefined
    this.#stored ??= await this.#firstState(program)
    this.#run(program, this.#stored)
  }

  receive(message: FabricMessage, scan: PayloadScan | undefined): void {
    const received = this.#transport?.receive(message, scan)
    if (received === undefined) return
    if (this.#group !== undefined) return this.#group.receive(received.from, received.body)
    this.#waiting?.receive(received)
    if (this.#isWarned) return
    this.#isWarned = true
    this.#log.warn(
      `${received.from} expects a member of the Raft group here: the application of this node must call node.raft.join`,
    )
  }

  /** Returns the other members that have no link to this node. */
  missing(): readonly string[] {
    const { links, peers } = this.#fabric ?? {}
    return this.#others.filter(
      (url) => peers === undefined || links?.isConnected(peers.resolve(url)) !== true,
    )
  }

  /** See {@link Member.laggingFollowers}. */
  laggingFollowers(): readonly LaggingFollower[] {
    return this.#group?.member.laggingFollowers(this.#host.env.clock.monotonic()) ?? []
  }

  stop(): void {
    this.#waiting?.stop()
    this.#group?.stop()
    this.#program?.stopped()
  }

  get #others(): readonly string[] {
    return this.#members.filter((url) => url !== this.#self)
  }

  /**
   * The membership according to the current settings. Changing the settings is how this group's
   * membership changes.
   */
  get #configured(): Members {
    return { voters: this.#members, learners: [] }
  }

  /**
   * Creates the state of a member that has nothing stored. It starts empty, or with the state of
   * the Python member that it replaces.
   */
  async #firstState({ pythonState }: ProgramGroup): Promise<StoredMember> {
    const members = this.#configured
    const taken = pythonState === undefined ? undefined : takenState(pythonState)
    const empty = await this.#store.found(this.#self, members)
    if (taken === undefined) return empty
    const votedFor = taken.votedFor === null ? null : comparableNodeUrl(taken.votedFor)
    await this.#store.write({ ...taken, votedFor, from: 1, snapshot: undefined, coveredIndex: 0 })
    this.#log.info(
      `state of a Python member taken over term=${taken.term} entries=${taken.entries.length}`,
    )
    return { ...empty, ...taken, votedFor }
  }

  #run(program: ProgramGroup, stored: StoredMember): void {
    const { diagnostics, env } = this.#host
    const timing = this.#timingOf(program.times)
    const lines = new ElectionLines(env.clock, diagnostics, timing)
    let knownLeader: string | null = null
    const group: Group<Outcome> = new Group<Outcome>(
      {
        env,
        timing,
        store: this.#store,
        machine: programMachine(program.machine, this.#log),
        send: (message) => this.#transport?.send(message),
        changed: () => {
          const { leader, term } = group.member
          if (leader !== knownLeader)
            this.#log.info(
              leader === null ? `no leader term=${term}` : `leader=${leader} term=${term}`,
            )
          knownLeader = leader
          program.changed()
        },
        refused: (cause) => this.#refused(cause),
        ended: (cause) => {
          this.#stopped(cause)
          program.stopped()
        },
        observe: (event, nowMs) => lines.observe(group.member, event, nowMs),
      },
      { ...stored, members: this.#configured },
    )
    this.#group = group
    program.begin(group)
    group.start(false)
    lines.started(group.member)
  }

  #timingOf(times: RaftTimes): Timing {
    const timing = mixedTiming(this.#members.length, this.#self, times)
    const maxMs = 1000 * this.#host.settings.fabricRaftRequestTimeoutSeconds
    return {
      ...timing,
      answerTimeoutMs: (entries) => Math.min(timing.answerTimeoutMs(entries), maxMs),
    }
  }

  #refused(cause: Error): void {
    this.#log.error(
      'a message of another member is refused: it would undo what is committed here',
      cause,
    )
  }

  #stopped(cause: unknown): void {
    this.#stoppedBecause = cause instanceof Error ? cause.message : String(cause)
    this.#log.error(
      'the member of the Raft group has stopped, because it cannot continue safely',
      cause,
    )
  }
}

function takenState(text: string): ReturnType<typeof readPythonState> {
  try {
    return readPythonState(text)
  } catch (error) {
    throw error instanceof DamagedMemberError ? damaged('pythonState', error) : error
  }
}

/**
 * Builds the error for corrupt state. It advises a new URL, because an empty member under the same
 * URL could vote twice in one term.
 */
function damaged(what: string, { cause, damage }: DamagedMemberError): DamagedMemberError {
  const advice =
    'Give the node another port and an empty storage, and list its new URL in raft_members on all members'
  return new DamagedMemberError(damage, { cause }, `${what} is damaged: ${damage}. ${advice}`)
}
