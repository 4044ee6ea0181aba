/** Tests proposals and votes in the format that a Python node sends and receives. */
import { describe, expect, it } from 'vitest'
import type { NodeProposals } from '../../../src/index.ts'
import { startBesidePeer } from './beside-peer.ts'

async function setUp() {
  const { env, node, peer } = await startBesidePeer({ enableProposals: true })
  await peer.dial(node.url)
  peer.say(peer.status())
  await env.advance(500)
  const id = `proposal_${peer.url}_1795490050_412`
  const now = env.clock.wall()
  const proposal = {
    role: 'consensus-proposal',
    proposal_id: id,
    proposer_node_id: peer.url,
    state_key: 'limits.max',
    proposed_value: { value: 250, vector_clock: {}, node_id: peer.url, timestamp: now },
    required_votes: 2,
    consensus_deadline: now + 30,
    u: 'u1',
    cluster_id: 'p2p',
  }
  const vote = {
    role: 'consensus-vote',
    proposal_id: id,
    vote: true,
    voter_id: peer.url,
    u: 'u2',
    cluster_id: 'p2p',
  }
  const heard = (role: string) =>
    peer.heard.flatMap(({ frame, text }) => (frame.role === role ? text : []))
  return { env, node, peer, proposals: node.proposals as NodeProposals, id, proposal, vote, heard }
}

describe('a Python node in the cluster', () => {
  it('proposes and votes, and receives the vote of this node', async () => {
    const { env, heard, id, node, peer, proposal, proposals, vote } = await setUp()
    peer.say(proposal)
    await env.advance(100)
    expect(proposals.list()).toMatchObject([
      { id, status: 'pending', value: 250, votesRequired: 2 },
    ])
    expect(proposals.vote(id, true)).toBe(true)
    await env.advance(100)
    const [text = ''] = heard('consensus-vote')
    const { u } = JSON.parse(text)
    expect(text).toBe(
      `{"role":"consensus-vote","proposal_id":"${id}","vote":true,"voter_id":"${node.url}","u":"${u}","cluster_id":"p2p"}`,
    )
    peer.say(vote)
    await env.advance(100)
    expect(proposals.list()).toMatchObject([{ status: 'committed' }])
    expect(proposals.agreed('limits.max')).toBe(250)
  })

  it('is ignored if it speaks for another cluster or another node', async () => {
    const { env, peer, proposal, proposals, vote } = await setUp()
    peer.say({ ...proposal, cluster_id: 'other' })
    peer.say({ ...proposal, proposer_node_id: 'ws://third:1' })
    await env.advance(100)
    expect(proposals.list()).toEqual([])
    peer.say(proposal)
    peer.say({ ...vote, voter_id: 'ws://third:1' })
    peer.say({ ...vote, cluster_id: 'other' })
    await env.advance(100)
    expect(proposals.list()).toMatchObject([{ status: 'pending', votesFor: [] }])
  })

  it('gets proposals in its own format', async () => {
    const { env, heard, node, proposals } = await setUp()
    const { id } = proposals.propose('quota', { max: 9 }, { threshold: 1 })
    await env.advance(100)
    const [text = ''] = heard('consensus-proposal')
    const { consensus_deadline: deadline, proposed_value: proposed, u } = JSON.parse(text)
    expect(deadline - proposed.timestamp).toBeCloseTo(30)
    const value = `{"value":{"max":9},"vector_clock":{"${node.url}":1},"node_id":"${node.url}","timestamp":${proposed.timestamp}}`
    expect(text.replace(/(\d)\.0([,}])/g, '$1$2')).toBe(
      `{"role":"consensus-proposal","proposal_id":"${id}","proposer_node_id":"${node.url}","state_key":"quota","proposed_value":${value},"required_votes":2,"consensus_deadline":${deadline},"u":"${u}","cluster_id":"p2p"}`,
    )
  })
})
