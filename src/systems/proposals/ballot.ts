/** One proposal and the votes on it. */
import type { ConsensusProposal } from '../../wire/index.ts'

/**
 * `pending`: without a vote. `proposed`: with votes. `timeout`: it did not get its votes in time.
 */
export type ProposalStatus = 'pending' | 'proposed' | 'committed' | 'rejected' | 'timeout'

/** What a program sees of a proposal. */
export interface ProposalView {
  readonly id: string
  readonly key: string
  readonly value: unknown
  /** The node that made it. */
  readonly proposer: string
  readonly status: ProposalStatus
  /** Nodes that voted for it, and against it. */
  readonly votesFor: readonly string[]
  readonly votesAgainst: readonly string[]
  /** Votes for it that commit it. */
  readonly votesRequired: number
  /** Unix seconds, by the clock of this node. */
  readonly startedAt: number
  readonly endsAt: number
}

export interface Ballot {
  readonly frame: ConsensusProposal
  readonly value: unknown
  status: ProposalStatus
  /** By node. The first vote of a node counts. */
  readonly votes: Map<string, boolean>
  readonly startedAt: number
  /** When it ends at the latest; once it has ended, when that was. */
  endsAt: number
}

export function isOpen({ status }: Ballot): boolean {
  return status === 'pending' || status === 'proposed'
}

export function votesOf({ votes }: Ballot, isFor: boolean): string[] {
  return [...votes].flatMap(([voter, vote]) => (vote === isFor ? voter : []))
}

/**
 * @param voters nodes that can vote: with all of them against it, or too few, a proposal is
 *   rejected
 */
export function statusAfterVote(ballot: Ballot, voters: ReadonlySet<string>): ProposalStatus {
  const { required_votes: required } = ballot.frame
  const votes = votesOf(ballot, true).length
  if (votes >= required) return 'committed'
  const left = [...voters].filter((voter) => !ballot.votes.has(voter)).length
  return votes + left < required ? 'rejected' : 'proposed'
}

/**
 * Votes that commit a proposal. Python nodes round down, so that with 0.6 one vote of three nodes
 * is enough.
 * @param isMajority more than half instead, whatever the threshold
 */
export function requiredVotes(nodes: number, threshold: number, isMajority: boolean): number {
  return isMajority ? Math.floor(nodes / 2) + 1 : Math.max(1, Math.floor(nodes * threshold))
}

export function viewOf(ballot: Ballot): ProposalView {
  const { endsAt, frame, startedAt, status, value } = ballot
  return {
    id: frame.proposal_id,
    key: frame.state_key,
    value,
    proposer: frame.proposer_node_id,
    status,
    votesFor: votesOf(ballot, true),
    votesAgainst: votesOf(ballot, false),
    votesRequired: frame.required_votes,
    startedAt,
    endsAt,
  }
}
