import { describe, expect, it } from 'vitest'
import { readFrame } from '../codec/fields.ts'
import { consensusProposal, consensusVote } from './consensus.ts'

const PROPOSAL =
  '{"role":"consensus-proposal","proposal_id":"proposal_ws://a:1_1790000060_412","proposer_node_id":"ws://a:1","state_key":"limits.max","proposed_value":{"value":250.0,"vector_clock":{"ws://a:1":1},"node_id":"ws://a:1","timestamp":1790000060.0},"required_votes":2,"consensus_deadline":1790000090.0,"u":"1","cluster_id":"harbor"}'
const VOTE =
  '{"role":"consensus-vote","proposal_id":"p","vote":true,"voter_id":"ws://b:1","u":"1","cluster_id":"harbor"}'

describe('consensus frames', () => {
  it('survive a round trip', () => {
    expect(
      consensusProposal.write(readFrame(consensusProposal, JSON.parse(PROPOSAL), PROPOSAL, 0)),
    ).toBe(PROPOSAL)
    expect(consensusVote.write(readFrame(consensusVote, JSON.parse(VOTE), VOTE, 0))).toBe(VOTE)
  })

  it.each(Object.keys(JSON.parse(PROPOSAL)))('require %s in a proposal', (member) => {
    const { [member]: _, ...rest } = JSON.parse(PROPOSAL)
    expect(() => readFrame(consensusProposal, rest, JSON.stringify(rest), 0)).toThrow(
      `${member} is required`,
    )
  })

  it.each(Object.keys(JSON.parse(VOTE)))('require %s in a vote', (member) => {
    const { [member]: _, ...rest } = JSON.parse(VOTE)
    expect(() => readFrame(consensusVote, rest, JSON.stringify(rest), 0)).toThrow(
      `${member} is required`,
    )
  })
})
