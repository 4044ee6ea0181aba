/** The proposals and votes that directly connected nodes exchange. Neither gets a response. */
import * as t from '../codec/fields.ts'

/** A value with its position in causal order. */
const consensusValue = t.record({
  value: t.raw('null'),
  vector_clock: t.clock,
  node_id: t.text(),
  timestamp: t.float(),
})

const proposal = {
  proposal_id: t.id,
  proposer_node_id: t.id,
  state_key: t.text(),
  proposed_value: consensusValue,
  required_votes: t.int(),
  /** The deadline for reaching consensus, in Unix seconds. */
  consensus_deadline: t.float(),
}

/** A proposal in the form in which it is gossiped. */
export const consensusProposalObject = t.record(proposal)

export const consensusProposal = t.record({
  role: t.literal('consensus-proposal'),
  ...proposal,
  u: t.text(),
  cluster_id: t.text(),
})
export type ConsensusProposal = t.RecordOf<typeof consensusProposal>

export const consensusVote = t.record({
  role: t.literal('consensus-vote'),
  proposal_id: t.id,
  vote: t.bool(),
  voter_id: t.id,
  u: t.text(),
  cluster_id: t.text(),
})
export type ConsensusVote = t.RecordOf<typeof consensusVote>
