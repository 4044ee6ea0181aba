import { describe, expect, it } from 'vitest'
import type { Peers } from '../../../cluster/fabric/index.ts'
import { resolveSettings, type SettingsInput } from '../../../core/settings/index.ts'
import { createCallerTrust } from './caller-trust.ts'

type Identity = NonNullable<ReturnType<Peers['identityOf']>>

/**
 * @param identity The identity that the neighbour presented, or undefined if this node dialed it.
 */
function trustFor(settings: SettingsInput, identity?: Identity, extensions = ['callers/1']) {
  const sender = {
    has: (_: string, extension: string) => extensions.includes(extension),
    clusterOf: () => 'emea',
  } as unknown as Peers['sender']
  const trust = createCallerTrust(resolveSettings(settings).settings, {
    identityOf: () => identity,
    sender,
  })
  return { ...trust, isBelieved: trust.vouches('ws://n') }
}

const peers = { peerAuthTokens: { fabric: 'N' }, peerAuthToken: 'N' }

describe('a neighbour that names the caller', () => {
  it.each<[string, boolean, SettingsInput, (Identity | undefined)?, string[]?]>([
    ['showed a token of nodes', true, peers, { method: 'bearer', name: 'fabric', role: 'node' }],
    ['was dialed with one', true, peers],
    [
      'showed one, and does not announce that it names callers',
      false,
      peers,
      undefined,
      ['status/1'],
    ],
    ['showed a token of clients', false, peers, { method: 'bearer', name: 'ops', role: 'client' }],
    [
      'showed a token for clients and nodes',
      false,
      { authTokens: { ops: 'T' } },
      { method: 'bearer', name: 'ops' },
    ],
    ['was dialed where nodes need no credentials of their own', false, { authTokens: { a: 'T' } }],
  ])('and %s is trusted: %s', (_, isBelieved, ...given) => {
    expect(trustFor(...given).isBelieved).toBe(isBelieved)
  })

  it('sends caller names only if another node can trust them', () => {
    expect(trustFor({})).toMatchObject({ namesCallers: false, asksForCredentials: false })
    expect(trustFor({ authTokens: { a: 'T' } })).toMatchObject({
      namesCallers: false,
      asksForCredentials: true,
    })
    expect(trustFor({ peerAuthTokens: { fabric: 'N' } }).namesCallers).toBe(true)
    expect(trustFor({ peerAuthToken: 'N' })).toMatchObject({
      namesCallers: true,
      asksForCredentials: false,
    })
  })
})
