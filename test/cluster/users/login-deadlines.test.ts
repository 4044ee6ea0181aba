/**
 * An expiry and a revocation must take effect within five seconds. The nodes use real sockets and
 * virtual time, which stands still after those seconds, so the machine's speed does not matter.
 */
import { describe, expect, it } from 'vitest'
import type { UserGrant } from '../../../src/index.ts'
import { connected } from '../../node/web/web-world.ts'
import { linked, tokenOf } from './users-world.ts'
import { createWorld } from './virtual-world.ts'

const DEADLINE_MS = 5_000

/** `ended` resolves with the cause of the connection's end. */
async function logIn({ url }: { readonly url: string }, grant: UserGrant) {
  const { promise: ended, resolve } = Promise.withResolvers<Error | undefined>()
  const client = await connected({
    url,
    authToken: tokenOf({ ...grant, call: ['echo'] }),
    reconnect: false,
    onState: (state, cause) => state === 'closed' && resolve(cause),
  })
  return { client, ended }
}

describe('within five seconds', () => {
  it('an expiry closes the connection, which was served until then', async () => {
    const { startSite, time } = createWorld()
    const site = await startSite()
    const grant = { id: 'ada', expiresAt: time.clock.wall() + 3.5 }
    const { client, ended } = await logIn(site, grant)
    await time.advance(3_400)
    expect(await client.call('echo', 1)).toBe(1)
    await time.advance(100 + DEADLINE_MS)
    expect(await ended).toMatchObject({ status: 401, reason: 'the login has expired' })
    await expect(logIn(site, grant)).rejects.toThrow('expired')
  })

  it('a revocation closes the connections on all nodes, and refuses the old token', async () => {
    const { during, startSite, time } = createWorld()
    const first = await startSite()
    const second = await startSite({}, { peers: [first.node.url] })
    await during(linked(first.node, second.node))
    const grant = { id: 'ada', issuedAt: time.clock.wall() }
    const logins = [await logIn(first, grant), await logIn(second, grant)]
    void first.node.users.revoke('ada')
    await time.advance(DEADLINE_MS)
    for (const { ended } of logins)
      expect(await ended).toMatchObject({ status: 401, reason: 'the login was revoked' })
    await expect(logIn(second, grant)).rejects.toThrow('revoked')
  })
})
