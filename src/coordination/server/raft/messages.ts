/**
 * The messages that the members of a group exchange. The names are those of the Raft paper (Ongaro
 * and Ousterhout, 2014).
 */
import type { Entry } from './log.ts'

export interface VoteRequest {
  readonly kind: 'request_vote' | 'pre_vote'
  readonly term: number
  readonly lastLogIndex: number
  readonly lastLogTerm: number
  /**
   * Whether the leader asked the candidate to take over. If so, votes are granted even though the
   * leader is alive.
   */
  readonly isHandover: boolean
}

export interface AppendRequest {
  readonly kind: 'append_entries'
  readonly term: number
  readonly prevLogIndex: number
  readonly prevLogTerm: number
  /** The entries to append. The list is empty in a heartbeat. */
  readonly entries: readonly Entry[]
  readonly leaderCommit: number
  /**
   * The index of the last entry that the follower has acknowledged to this leader. A Python leader
   * does not send it.
   */
  readonly confirmedIndex?: number
}

export interface SnapshotRequest {
  readonly kind: 'install_snapshot'
  readonly term: number
  readonly lastIncludedIndex: number
  readonly lastIncludedTerm: number
  /** The membership as of the snapshot, or undefined in a group whose membership never changes. */
  readonly members: Members | undefined
  /** The part of the snapshot's text that starts at `offset`. */
  readonly data: string
  readonly offset: number
  readonly done: boolean
}

/**
 * Tells a follower to start an election immediately, because the leader is transferring its
 * leadership.
 */
export interface HandoverRequest {
  readonly kind: 'timeout_now'
  readonly term: number
}

export type RaftRequest = VoteRequest | AppendRequest | SnapshotRequest | HandoverRequest

export interface VoteAnswer {
  readonly kind: 'request_vote' | 'pre_vote'
  readonly term: number
  readonly granted: boolean
}

export interface AppendAnswer {
  readonly kind: 'append_entries'
  readonly term: number
  readonly success: boolean
  readonly matchIndex: number
  /** Where the logs diverge. `conflictIndex` and `conflictTerm` are -1 if that is not known. */
  readonly conflictIndex: number
  readonly conflictTerm: number
}

export interface SnapshotAnswer {
  readonly kind: 'install_snapshot'
  readonly term: number
  /** Whether the part was accepted. It is undefined for Python members, which do not report it. */
  readonly success: boolean | undefined
}

export type RaftAnswer = VoteAnswer | AppendAnswer | SnapshotAnswer

export interface Members {
  readonly voters: readonly string[]
  /** The members that receive the log but have no vote until they have caught up. */
  readonly learners: readonly string[]
}

export interface Snapshot {
  readonly index: number
  readonly term: number
  readonly members: Members
  /**
   * The state machine's serialized state. In a mixed group it is binary, with one byte per
   * character.
   */
  readonly state: string
}

export interface Outgoing {
  readonly to: string
  /** The request id. An answer carries the ticket of its request. */
  readonly ticket: number
  readonly request?: RaftRequest
  readonly answer?: RaftAnswer
}

/** A message between two nodes: either a member's Raft message or a step in founding the group. */
export interface RaftFrame {
  readonly from: string
  readonly to: string
  readonly body: Omit<Outgoing, 'to'> | FoundingMessage
}

/**
 * The bootstrap messages, which establish that all storages are empty and which members the group
 * starts with.
 */
export type FoundingMessage =
  | { readonly founding: 'ask' }
  /**
   * `nodes` is the sender's `coordination_members` setting, which must be the same on all nodes.
   */
  | {
      readonly founding: 'answer'
      readonly member: string
      readonly isEmpty: boolean
      readonly nodes?: readonly string[]
    }
  | { readonly founding: 'found'; readonly voters: readonly string[] }
  | { readonly founding: 'founded'; readonly member: string }
