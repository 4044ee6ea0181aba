/**
 * An expiry and a revocation must take effect within five seconds. The nodes use real sockets and
 * virtual time, which stands still after those seconds, so the machine's speed does not matter.
 */
import { describe, expect, it, onTestFinished } from 'vitest'
import { createRealEnv, createVirtualTime, silentLog } from '../../src/base/index.ts'
import type { UserGrant } from '../../src/index.ts'
import { createNode, type SettingsInput } from '../../src/node/index.ts'
import { connected, listen, pagesServer, QUIET } from '../web/web-world.ts'
import { authenticate, linked, PEER_TOKENS, tokenOf } from './users-world.ts'

const DEADLINE_MS = 5_000
const STEP_MS = 5

function createWorld() {
  const time = createVirtualTime()
  const env = { ...createRealEnv({ log: silentLog }), clock: time.clock, timers: time.timers }

  /** Lets the time pass until some work with real sockets has ended. */
  async function during<T>(work: Promise<T>): Promise<T> {
    let hasEnded = false
    const result = work.finally(() => {
      hasEnded = true
    })
    result.catch(() => {})
    while (!hasEnded) {
      await new Promise((resolve) => setTimeout(resolve, STEP_MS))
      await time.advance(STEP_MS)
    }
    return result
  }

  async function startSite(settings: SettingsInput = {}) {
    const node = await createNode({ ...QUIET, ...PEER_TOKENS, ...settings }, { env })
    onTestFinished(() => during(node.stop()))
    await during(node.start())
    const server = pagesServer()
    node.attach(server, { authenticate })
    const url = `ws://${await listen(server)}/mpreg`

    /** `ended` resolves with the cause of the connection's end. */
    async function logIn(grant: UserGrant) {
      const { promise: ended, resolve } = Promise.withResolvers<Error | undefined>()
      const client = await connected({
        url,
        authToken: tokenOf({ ...grant, call: ['echo'] }),
        reconnect: false,
        onState: (state, cause) => state === 'closed' && resolve(cause),
      })
      return { client, ended }
    }
    return { node, logIn }
  }
  return { time, during, startSite }
}

describe('within five seconds', () => {
  it('an expiry closes the connection, which was served until then', async () => {
    const { startSite, time } = createWorld()
    const { logIn } = await startSite()
    const grant = { id: 'ada', expiresAt: time.clock.wall() + 3.5 }
    const { client, ended } = await logIn(grant)
    await time.advance(3_400)
    expect(await client.call('echo', 1)).toBe(1)
    await time.advance(100 + DEADLINE_MS)
    expect(await ended).toMatchObject({ status: 401, reason: 'the login has expired' })
    await expect(logIn(grant)).rejects.toThrow('expired')
  })

  it('a revocation closes the connections on all nodes, and refuses the old token', async () => {
    const { during, startSite, time } = createWorld()
    const first = await startSite()
    const second = await startSite({ peers: [first.node.url] })
    await during(linked(first.node, second.node))
    const grant = { id: 'ada', issuedAt: time.clock.wall() }
    const logins = [await first.logIn(grant), await second.logIn(grant)]
    first.node.users.revoke('ada')
    await time.advance(DEADLINE_MS)
    for (const { ended } of logins)
      expect(await ended).toMatchObject({ status: 401, reason: 'the login was revoked' })
    await expect(second.logIn(grant)).rejects.toThrow('revoked')
  })
})
