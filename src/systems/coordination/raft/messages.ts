/**
 * What members of a group send one another. The names are those of the Raft paper (Ongaro and
 * Ousterhout, 2014).
 */
import type { Entry } from './log.ts'

export interface VoteRequest {
  readonly kind: 'request_vote' | 'pre_vote'
  readonly term: number
  readonly lastLogIndex: number
  readonly lastLogTerm: number
  /**
   * The leader has asked the candidate to take over, so votes are given although the leader lives.
   */
  readonly isHandover: boolean
}

export interface AppendRequest {
  readonly kind: 'append_entries'
  readonly term: number
  readonly prevLogIndex: number
  readonly prevLogTerm: number
  /** None: a heartbeat. */
  readonly entries: readonly Entry[]
  readonly leaderCommit: number
  /**
   * The last entry that the follower has confirmed to this leader. Absent: from a leader of an
   * earlier release.
   */
  readonly confirmedIndex?: number
}

export interface SnapshotRequest {
  readonly kind: 'install_snapshot'
  readonly term: number
  readonly lastIncludedIndex: number
  readonly lastIncludedTerm: number
  /** Undefined: they never change. */
  readonly members: Members | undefined
  /** A part of the snapshot's text, from `offset` on. */
  readonly data: string
  readonly offset: number
  readonly done: boolean
}

/** Stand for election now: the leader hands over. */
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
  /** -1: not known. */
  readonly conflictIndex: number
  readonly conflictTerm: number
}

export interface SnapshotAnswer {
  readonly kind: 'install_snapshot'
  readonly term: number
  /** Undefined: members of the Python implementation do not say. */
  readonly success: boolean | undefined
}

export type RaftAnswer = VoteAnswer | AppendAnswer | SnapshotAnswer

export interface Members {
  readonly voters: readonly string[]
  /** Get the log and have no vote until they have caught up. */
  readonly learners: readonly string[]
}

export interface Snapshot {
  readonly index: number
  readonly term: number
  readonly members: Members
  /** What the state machine has written. In a mixed group these are bytes, one a character. */
  readonly state: string
}

export interface Outgoing {
  readonly to: string
  /** Answers come with the ticket of their request. */
  readonly ticket: number
  readonly request?: RaftRequest
  readonly answer?: RaftAnswer
}

/** Between two nodes: of a member, or about founding the group. */
export interface RaftFrame {
  readonly from: string
  readonly to: string
  readonly body: Omit<Outgoing, 'to'> | FoundingMessage
}

/** Before there is a group: whose storage is empty, and with which members it begins. */
export type FoundingMessage =
  | { readonly founding: 'ask' }
  /** `nodes`: the setting there, which has to be the same everywhere. */
  | {
      readonly founding: 'answer'
      readonly member: string
      readonly isEmpty: boolean
      readonly nodes?: readonly string[]
    }
  | { readonly founding: 'found'; readonly voters: readonly string[] }
  | { readonly founding: 'founded'; readonly member: string }
