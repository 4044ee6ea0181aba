/** One proposal and the votes on it. */
import { type ConsensusProposal, copyValue } from '../../core/wire/index.ts'

/**
 * A proposal is `pending` until its first vote, and then `proposed` until it is decided. `timeout`
 * means that it did not get enough votes in time.
 */
export type ProposalStatus = 'pending' | 'proposed' | 'committed' | 'rejected' | 'timeout'

/** A proposal as applications see it. */
export interface ProposalView {
  readonly id: string
  readonly key: string
  readonly value: unknown
  /** The node that made the proposal. */
  readonly proposer: string
  readonly status: ProposalStatus
  /** The nodes that voted in favour. `votesAgainst` lists those that voted against. */
  readonly votesFor: readonly string[]
  readonly votesAgainst: readonly string[]
  /** The number of votes in favour that are needed to commit the proposal. */
  readonly votesRequired: number
  /** When the proposal opened on this node, in Unix seconds by this node's clock. */
  readonly startedAt: number
  readonly endsAt: number
}

export interface Ballot {
  readonly frame: ConsensusProposal
  readonly value: unknown
  status: ProposalStatus
  /** The votes, keyed by node. Only a node's first vote counts. */
  readonly votes: Map<string, boolean>
  readonly startedAt: number
  /** The deadline while the proposal is open, and the actual end time afterwards. */
  endsAt: number
}

export function isOpen({ status }: Ballot): boolean {
  return status === 'pending' || status === 'proposed'
}

export function votesOf({ votes }: Ballot, isFor: boolean): string[] {
  return [...votes].flatMap(([voter, vote]) => (vote === isFor ? voter : []))
}

/**
 * Returns a proposal's status after a vote.
 * @param voters The nodes that can vote. The proposal is rejected once too few of them remain to
 *   reach the required votes.
 */
export function statusAfterVote(ballot: Ballot, voters: ReadonlySet<string>): ProposalStatus {
  const { required_votes: required } = ballot.frame
  const votes = votesOf(ballot, true).length
  if (votes >= required) return 'committed'
  const left = [...voters].filter((voter) => !ballot.votes.has(voter)).length
  return votes + left < required ? 'rejected' : 'proposed'
}

interface VotingRule {
  readonly threshold?: number | undefined
  readonly majority?: boolean | undefined
}

/** The threshold of Python nodes. */
const THRESHOLD = 0.6

/**
 * Returns the number of votes needed to commit a proposal. A threshold is rounded down, as on
 * Python nodes, so with 0.6, one vote out of three nodes is enough.
 */
export function requiredVotes(
  nodes: number,
  { threshold, majority = threshold === undefined }: VotingRule,
): number {
  const byShare = Math.floor(nodes * (threshold ?? (majority ? 0 : THRESHOLD)))
  return Math.max(byShare, majority ? Math.floor(nodes / 2) + 1 : 1)
}

export function viewOf(ballot: Ballot): ProposalView {
  const { endsAt, frame, startedAt, status, value } = ballot
  return {
    id: frame.proposal_id,
    key: frame.state_key,
    value: copyValue(value),
    proposer: frame.proposer_node_id,
    status,
    votesFor: votesOf(ballot, true),
    votesAgainst: votesOf(ballot, false),
    votesRequired: frame.required_votes,
    startedAt,
    endsAt,
  }
}
