/**
 * What programs use as `node.raft`: the same state on several nodes, also of the Python
 * implementation.
 */
import type { Optional } from '../../../base/index.ts'
import type { RaftCounts } from '../raft/counts.ts'
import type { RaftTimes } from '../raft/mixed-timing.ts'

/**
 * The state of a program. Every member applies the same commands in the same order, so what `apply`
 * does must follow from its arguments and the state alone: no clock, no chance.
 */
export interface RaftStateMachine<Command = unknown, Result = unknown> {
  /**
   * Changes the state at once, not later. What it returns, or throws, is the outcome of `propose`.
   * @param index rises with every command
   */
  apply(command: Command, index: number): Result
  /** The whole state. With it, the next start need not apply all commands again. */
  snapshot(): string | Uint8Array
  /** Replaces the state by one that `snapshot` has written, here or on another member. */
  restore(snapshot: Buffer): void
}

export interface RaftJoinOptions extends Optional<RaftTimes> {
  /**
   * Text of `persistent_state.json` of the Python member whose place this one takes. It counts at
   * the first start only.
   */
  readonly pythonState?: string | undefined
}

export interface RaftWaitOptions {
  /** Default: 5000. */
  readonly timeoutMs?: number | undefined
}

export interface NodeRaft {
  /**
   * This node takes part in the group with the state of this program: at once, or when the node
   * starts.
   * @throws InvalidOptionError
   */
  join<Command = unknown, Result = unknown>(
    machine: RaftStateMachine<Command, Result>,
    options?: RaftJoinOptions,
  ): RaftGroup<Command, Result>
}

export interface RaftGroup<Command = unknown, Result = unknown> {
  /** URL of the node that leads; undefined: none is known here. */
  readonly leader: string | undefined
  readonly isLeader: boolean
  /**
   * Resolves with what `apply` has returned here, once a majority has stored the command. Rejects
   * with
   *
   * - `NotLeaderError`, whose `leader` says who can do it; nothing was changed. `SupersededError`
   *   is one of these: another leader took over before a majority had the command;
   * - `OutcomeUnknownError`: no majority answered in time, and the command may still be applied;
   * - `RaftCommandError`: JSON can not carry the command;
   * - what `apply` throws.
   */
  propose(command: Command, options?: RaftWaitOptions): Promise<Result>
  /**
   * Resolves when the state here has all that was proposed successfully before the call, on any
   * member. Only the leader can know that: others reject with `NotLeaderError`. Without it, a
   * program reads what this node has, which may be old.
   */
  read(options?: RaftWaitOptions): Promise<void>
  /**
   * Resolves with the URL of the leader, as soon as one is known. Rejects with NoMajorityError when
   * nobody was elected in time.
   */
  elected(options?: RaftWaitOptions): Promise<string>
  /**
   * Calls back with each new leader, and with undefined when there is none. The function returned
   * ends that.
   */
  onLeader(changed: (leader: string | undefined) => void): () => void
  /** Does nothing unless this node leads. Afterwards another one is elected, or it is again. */
  stepDown(): void
  status(): RaftStatus
}

/** Under the names of the Python implementation. Counters begin with the start of the node. */
export interface RaftStatus extends Readonly<Omit<RaftCounts, 'sample'>> {
  readonly node_id: string
  readonly current_leader: string | null
  /**
   * `waiting`: the program has not joined, or the node has not started. `stopped`: it can not go
   * on, as the log says.
   */
  readonly current_state: 'waiting' | 'follower' | 'candidate' | 'leader' | 'stopped'
  readonly current_term: number
  readonly commit_index: number
  readonly last_applied: number
  /** Entries. */
  readonly log_size: number
  readonly votes_received: number
}
