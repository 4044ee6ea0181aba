import { describe, expect, it } from 'vitest'
import { json, loneForwarder, requestOf } from '../../../../test/support/lone-forwarder.ts'
import { UNPROVED_USER } from './relayed-user.ts'

const caller = [{ user: JSON.stringify({ id: 'ada' }) }]
const OF_USER = { metadata: json({ caller }) }

/** @param current The neighbours that know about users. Only they vouch for callers. */
function forwarderBeside(current: readonly string[]) {
  const isCurrent = (nodeId: string): boolean => current.includes(nodeId)
  return loneForwarder({
    callerTrust: {
      asksForCredentials: true,
      namesCallers: true,
      vouches: isCurrent,
      carriesUsers: isCurrent,
      clusterOf: () => 'moss',
    },
  })
}

describe("a user's call", () => {
  it('is relayed with its user to a node that knows about users', () => {
    const node = forwarderBeside(['a', 'b'])
    node.receive(requestOf({ target_node: 'b' }), OF_USER)
    expect(node.sent).toMatchObject([{ to: 'b', headers: { metadata: { caller } } }])
  })

  it('is refused instead of being relayed to any other node', () => {
    const node = forwarderBeside(['a'])
    node.receive(requestOf({ target_node: 'b' }), OF_USER)
    expect(node.sent).toMatchObject([
      { to: 'a', body: { error: { error: 'fabric_route_not_found' } } },
    ])
  })

  it('keeps its user only if the neighbour vouches for it', () => {
    const [trusting, distrusting] = [forwarderBeside(['a']), forwarderBeside([])]
    for (const node of [trusting, distrusting]) node.receive(requestOf(), OF_USER)
    expect(trusting.runs[0]?.source.caller).toMatchObject({
      identity: '(user)',
      user: { id: 'ada' },
    })
    expect(distrusting.runs[0]?.source.caller.user).toBe(UNPROVED_USER)
  })
})
