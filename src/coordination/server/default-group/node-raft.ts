/**
 * The API that applications use as `node.raft`. It replicates one state across several nodes, which
 * may include Python nodes.
 */
import type { Optional } from '../../../core/base/index.ts'
import type { RaftCounts } from '../raft/counts.ts'
import type { RaftTimes } from '../raft/mixed-timing.ts'

/**
 * An application's replicated state. Every member applies the same commands in the same order, so
 * `apply` must be deterministic: it may depend only on its arguments and the state, not on a clock
 * or on random numbers.
 */
export interface RaftStateMachine<Command = unknown, Result = unknown> {
  /**
   * Applies a command to the state. It must do so synchronously. Its return value or error becomes
   * the outcome of `propose`.
   * @param index The command's log index, which increases with every command.
   */
  apply(command: Command, index: number): Result
  /**
   * Serializes the whole state, so that the next start does not have to apply all commands again.
   */
  snapshot(): string | Uint8Array
  /** Replaces the state with one that `snapshot` produced, on this member or another. */
  restore(snapshot: Buffer): void
}

export interface RaftJoinOptions extends Optional<RaftTimes> {
  /**
   * The contents of `persistent_state.json` of the Python member that this one replaces. It is used
   * only on the first start.
   */
  readonly pythonState?: string | undefined
}

export interface RaftWaitOptions {
  /** How long to wait, in milliseconds. Defaults to 5000. */
  readonly timeoutMs?: number | undefined
}

export interface NodeRaft {
  /**
   * Joins the group with the application's state machine, either immediately or when the node
   * starts.
   * @throws {InvalidOptionError} If the state machine or an option is invalid, or the application
   *   has already joined.
   */
  join<Command = unknown, Result = unknown>(
    machine: RaftStateMachine<Command, Result>,
    options?: RaftJoinOptions,
  ): RaftGroup<Command, Result>
}

export interface RaftGroup<Command = unknown, Result = unknown> {
  /** The URL of the leader's node, or undefined if this node knows of no leader. */
  readonly leader: string | undefined
  readonly isLeader: boolean
  /**
   * Proposes a command. Once a majority has stored it, resolves with the value that `apply`
   * returned on this node. Rejects with:
   *
   * - `NotLeaderError` if this node is not the leader. Its `leader` names the node to ask, and
   *   nothing was changed. The subclass `SupersededError` means that another leader took over
   *   before a majority had stored the command.
   * - `OutcomeUnknownError` if no majority responded in time. The command may still be applied.
   * - `RaftCommandError` if the command cannot be represented as JSON.
   * - Any error that `apply` throws.
   */
  propose(command: Command, options?: RaftWaitOptions): Promise<Result>
  /**
   * Resolves once the local state reflects every command that was successfully proposed, on any
   * member, before this call. Only the leader can guarantee that, so other members reject with
   * `NotLeaderError`. An application that reads its state without this call may see stale data.
   */
  read(options?: RaftWaitOptions): Promise<void>
  /**
   * Resolves with the URL of the leader as soon as one is known. Rejects with `NoMajorityError` if
   * no leader is elected in time.
   */
  elected(options?: RaftWaitOptions): Promise<string>
  /**
   * Calls `changed` with each new leader, and with undefined when there is none. Returns a function
   * that removes the callback.
   */
  onLeader(changed: (leader: string | undefined) => void): () => void
  /**
   * Gives up the leadership, and does nothing if this node is not the leader. A new election
   * follows, which this node may win again.
   */
  stepDown(): void
  status(): RaftStatus
}

/**
 * The status of a member, with the field names of the Python implementation. The counters start at
 * zero when the node starts.
 */
export interface RaftStatus extends Readonly<Omit<RaftCounts, 'sample'>> {
  readonly node_id: string
  readonly current_leader: string | null
  /**
   * The member's role. `waiting` means that the application has not joined or the node has not
   * started. `stopped` means that the member cannot continue; the node's log gives the reason.
   */
  readonly current_state: 'waiting' | 'follower' | 'candidate' | 'leader' | 'stopped'
  readonly current_term: number
  readonly commit_index: number
  readonly last_applied: number
  /** The number of entries in the log. */
  readonly log_size: number
  readonly votes_received: number
}
