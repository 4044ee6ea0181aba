import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect as connectInBrowser } from '../../../src/client.ts'
import { createRealEnv, type Env, silentLog } from '../../../src/core/base/index.ts'
import { type Client, connect, connectCluster, type TokenSource } from '../../../src/index.ts'
import { connected, post, startNode } from '../../node/web/web-world.ts'
import { startSite, tokenOf, until } from './users-world.ts'

const REAL_ENV = createRealEnv({ log: silentLog })
const ADA = { id: 'ada', subscribe: ['news', 'extra'], call: ['plan'] }
const inAnHour = (): number => Date.now() / 1000 + 3600
/** The node asks for a new token 60 s before the expiry. */
const UNTIL_RENEWAL_SECONDS = 3541

describe.each<[string, (url: string, authToken: TokenSource, env: Env) => Promise<unknown>]>([
  ['connect', (url, authToken, env) => connect({ url, authToken, env })],
  ['connect in a browser', (url, authToken, env) => connectInBrowser({ url, authToken, env })],
  ['connectCluster', (seeds, authToken, env) => connectCluster({ seeds, authToken, env })],
])('a function as the authToken of %s', (_name, start) => {
  async function open(url: string, authToken: TokenSource, env = REAL_ENV): Promise<Client> {
    const client = (await start(url, authToken, env)) as Client
    onTestFinished(() => client.close())
    return client
  }

  it('renews the login before it expires, and keeps the subscriptions that it still grants', async () => {
    const { node, skip, url } = await startSite()
    node.register('plan', ({ caller }) => caller.user?.data, { withCall: true })
    const client = await open(url, async ({ needsNew }) =>
      tokenOf(
        needsNew
          ? { ...ADA, subscribe: ['news'], data: 'renewed' }
          : { ...ADA, expiresAt: inAnHour() },
      ),
    )
    const heard: unknown[] = []
    const { promise: lost, resolve: onLost } = Promise.withResolvers<Error>()
    await client.subscribe('news', ({ payload }) => void heard.push(payload))
    await client.subscribe('extra', () => {}, { onLost })
    let sent = 0
    const { connections_total: connections } = node.snapshot()
    skip(UNTIL_RENEWAL_SECONDS)
    await until(
      async () =>
        node.publish('news', sent++) >= 0 &&
        (await client.call('plan').catch(() => null)) === 'renewed',
    )
    await until(() => heard.length === sent)
    expect(heard).toEqual(Array.from({ length: sent }, (_, n) => n))
    expect((await lost).message).toContain('extra')
    expect(node.snapshot().connections_total).toBe(connections)
  })

  it('gets a new token after a revocation, and loses no message of the gap', async () => {
    const { node, url } = await startSite()
    let skippedSeconds = 0
    const clock = { ...REAL_ENV.clock, wall: () => REAL_ENV.clock.wall() + skippedSeconds }
    const client = await open(
      url,
      ({ needsNew }) => tokenOf({ ...ADA, issuedAt: needsNew ? 4e9 : 1 }),
      { ...REAL_ENV, clock },
    )
    const heard: unknown[] = []
    await client.subscribe('news', ({ payload }) => void heard.push(payload))
    // A replay does not reliably include the first moments of a subscription.
    skippedSeconds = 10
    node.publish('news', 'before')
    void node.users.revoke('ada')
    node.publish('news', 'in the gap')
    await until(() => heard.length === 2)
    expect(heard).toEqual(['before', 'in the gap'])
  })

  it('is asked again at once if its cached token is refused', async () => {
    const { url } = await startSite()
    const asked: boolean[] = []
    await open(url, ({ needsNew }) => {
      asked.push(needsNew)
      return tokenOf({ ...ADA, expiresAt: needsNew ? 4e9 : 1 })
    })
    expect(asked).toEqual([false, true])
  })

  it('fails the connection with its own error', async () => {
    const { url } = await startSite()
    await expect(
      start(url, () => Promise.reject(new Error('logged out')), REAL_ENV),
    ).rejects.toThrow('the function authToken failed: logged out')
  })
})

describe('a renewal', () => {
  it('that names another user closes the connection', async () => {
    const { skip, url } = await startSite()
    const { promise, resolve } = Promise.withResolvers<Error | undefined>()
    await connected({
      url,
      authToken: ({ needsNew }) =>
        tokenOf(needsNew ? { id: 'bob' } : { ...ADA, expiresAt: inAnHour() }),
      onState: (state, cause) => state === 'disconnected' && resolve(cause),
    })
    skip(UNTIL_RENEWAL_SECONDS)
    expect(await promise).toMatchObject({ reason: 'the new token belongs to another user' })
  })
})

describe('a signed token', () => {
  it('can be replaced and revoked under a client, whose subscription goes on', async () => {
    const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-renewal-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const key = path.join(folder, 'token.key')
    writeFileSync(key, 'ab'.repeat(32), { mode: 0o600 })
    const monitoringToken = 'a-token-of-at-least-32-characters-0123'
    const node = await startNode({
      monitoringEnabled: true,
      monitoringPort: 0,
      monitoringToken,
      mgmtEnabled: true,
      tokenKeyFiles: [key],
      authTokens: { services: 'of-services' },
      tokenRights: { eva: { subscribe: ['news'] } },
    })
    async function act(action: string, input: object) {
      const headers = { authorization: `Bearer ${monitoringToken}` }
      const response = await post(`${node.monitoringUrl}/mgmt/v1/token/${action}`, input, headers)
      return ((await response.json()) as { details: { token: string; token_id: string } }).details
    }
    const first = await act('eva/create', { role: 'reader', days: 1 })
    let current = first
    const client = await connected({ url: node.url, authToken: () => current.token })
    const heard: unknown[] = []
    await client.subscribe('news', ({ payload }) => void heard.push(payload))
    current = await act('eva/create', { role: 'reader', days: 1 })
    await act(`${first.token_id}/revoke`, {})
    node.publish('news', 'after the revocation')
    await until(() => heard.length > 0)
    expect([heard, client.stats().reconnects]).toEqual([['after the revocation'], 1])
  })
})
