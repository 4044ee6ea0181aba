/** Which tokens a revocation refuses, given that issuers write `iat` in whole seconds. */

import * as fc from 'fast-check'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect, createNode } from '../../../src/index.ts'
import { connected, QUIET } from '../../node/web/web-world.ts'
import { sampled } from '../../support/sampled.ts'
import { linked, tokenOf, until } from './users-world.ts'
import { createWorld } from './virtual-world.ts'

const outcomeOf = (url: string, id: string, issuedAt: number): Promise<string> =>
  connect({ url, authToken: tokenOf({ id, issuedAt }) }).then(
    (client) => client.close().then(() => 'admitted'),
    ({ reason }) => reason,
  )
const REVOKED = 'the login was revoked'

describe('an awaited revocation', () => {
  it('refuses every token from before, and admits every token from after', async () => {
    const { startSite, time } = createWorld()
    const { node, url } = await startSite()
    let users = 0
    await fc.assert(
      fc.property(fc.nat(999), fc.nat(3), fc.nat(100), async (ms, clockSkewSeconds, percent) => {
        const id = `user-${users++}`
        const sign = () => Math.floor(time.clock.wall() + (clockSkewSeconds * percent) / 100)
        await time.advance(ms)
        const [before, startMs] = [sign(), time.clock.monotonic()]
        const done = node.users
          .revoke(id, { clockSkewSeconds })
          .then(() => [sign(), time.clock.monotonic() - startMs] as const)
        await time.advance(clockSkewSeconds * 1000 + 1_050)
        const [after, waitedMs] = await done
        expect(await outcomeOf(url, id, before)).toBe(REVOKED)
        expect(await outcomeOf(url, id, after)).toBe('admitted')
        expect(waitedMs).toBeLessThan(clockSkewSeconds * 1000 + 1_050)
      }),
      { numRuns: sampled(30) },
    )
  })

  it('does not wait for the start of the node', async () => {
    const { env, during } = createWorld()
    const node = await createNode(QUIET, { env })
    onTestFinished(() => node.stop())
    await expect(during(node.users.revoke('ada'), 100)).resolves.toBeUndefined()
  })
})

describe('a token from an issuer whose clock is ahead', () => {
  it('is refused on all nodes if it was in use on any of them', async () => {
    const { during, startSite, time } = createWorld()
    const first = await startSite()
    const second = await startSite({}, { peers: [first.node.url] })
    await during(linked(first.node, second.node))
    const issuedAt = Math.floor(time.clock.wall()) + 3
    for (const [id, site] of [
      ['here', first],
      ['there', second],
    ] as const) {
      const authToken = tokenOf({ id, issuedAt })
      const client = await connected({ url: site.url, authToken, reconnect: false })
      void first.node.users.revoke(id)
      await until(() => client.state === 'closed')
      for (const { url } of [first, second]) {
        await until(async () => {
          await time.advance(1)
          return (await outcomeOf(url, id, issuedAt)) === REVOKED
        })
        expect(await outcomeOf(url, id, issuedAt + 1)).toBe('admitted')
      }
    }
  })

  it('extends a revocation by five seconds at most', async () => {
    const { startSite, time } = createWorld()
    const { node, url } = await startSite()
    const now = time.clock.wall()
    await connected({ url, authToken: tokenOf({ id: 'ada', issuedAt: now + 6 }), reconnect: false })
    void node.users.revoke('ada')
    await time.advance(1)
    expect(await outcomeOf(url, 'ada', now + 1)).toBe('admitted')
  })
})
