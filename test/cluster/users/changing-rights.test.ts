import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { type Client, connect, connectCluster, type UserGrant } from '../../../src/index.ts'
import { post } from '../../node/web/web-world.ts'
import { linked, PEER_TOKENS, type Site, startSite, tokenOf, until } from './users-world.ts'

const ADA = { id: 'ada', subscribe: ['user.ada.#'] }
const now = (): number => Date.now() / 1000

async function twoSites(options: Parameters<typeof startSite>[0] = {}): Promise<[Site, Site]> {
  const first = await startSite(options, PEER_TOKENS)
  const second = await startSite(options, { ...PEER_TOKENS, peers: [first.node.url] })
  await linked(first.node, second.node)
  return [first, second]
}

/** Connects without reconnecting. `ended` resolves with the cause of the connection's end. */
async function logInOnce(site: Site, grant: UserGrant) {
  const { promise: ended, resolve } = Promise.withResolvers<Error | undefined>()
  const client = await site.logIn(grant, {
    reconnect: false,
    onState: (state, cause) => state === 'closed' && resolve(cause),
  })
  return { client, ended }
}

describe('an order about a user', () => {
  it('disconnects them on all nodes with the reason, and no other user', async () => {
    const sites = await twoSites()
    const adas = await Promise.all(sites.map((site) => logInOnce(site, ADA)))
    const bob = await sites[1].logIn({ id: 'bob', call: ['echo'] }, { reconnect: false })
    sites[0].node.users.disconnect('ada', { reason: 'logged out' })
    for (const { ended } of adas)
      expect(await ended).toMatchObject({ status: 401, reason: 'logged out' })
    expect(await bob.call('echo', 1)).toBe(1)
    expect((await sites[1].logIn(ADA)).state).toBe('connected')
  })

  it('refuses their earlier tokens after a revocation, also on a node that joins later', async () => {
    const gateway = { functions: ['echo'] }
    const first = await startSite({ gateway }, PEER_TOKENS)
    const old = { ...ADA, call: ['echo'], issuedAt: now() - 1 }
    void first.node.users.revoke('ada')
    const late = await startSite({}, { ...PEER_TOKENS, peers: [first.node.url] })
    await until(() =>
      late.logIn(old, { reconnect: false }).then(
        (client) => client.close(),
        (error) => error.reason === 'the login was revoked',
      ),
    )
    const response = await post(`http://${first.host}/api/echo`, [1], {
      authorization: `Bearer ${tokenOf(old)}`,
    })
    expect(response.status).toBe(401)
    expect((await late.logIn({ ...ADA, issuedAt: now() + 1 })).state).toBe('connected')
  })

  it('keeps a revocation in storage across a restart, for as long as it was given', async () => {
    const dataDir = mkdtempSync(path.join(tmpdir(), 'mpreg-users-'))
    onTestFinished(() => rmSync(dataDir, { recursive: true }))
    const settings = { name: 'site', persistenceConfig: { mode: 'sqlite', dataDir } } as const
    const before = await startSite({}, settings)
    void before.node.users.revoke('ada')
    before.skip(-100)
    void before.node.users.revoke('bob', { seconds: 50 })
    await before.node.stop()
    const { logIn } = await startSite({}, settings)
    await expect(logIn({ id: 'ada', issuedAt: 1 })).rejects.toThrow('revoked')
    expect((await logIn({ id: 'bob', issuedAt: 1 })).state).toBe('connected')
  })

  it('also refuses a login that was being checked when it was given', async () => {
    const { node, url } = await startSite({
      authenticate() {
        node.users.disconnect('ada')
        return ADA
      },
    })
    await expect(connect(url)).rejects.toMatchObject({ status: 401 })
  })

  it.each([
    ['connect', (url: string) => connect({ url, authToken: tokenOf(ADA) })],
    ['connectCluster', (url: string) => connectCluster({ seeds: url, authToken: tokenOf(ADA) })],
  ])('ends the overlapping subscriptions and watches of a client of %s', async (_name, open) => {
    const rooms = new Set(['room.1', 'room.2'])
    const [first, second] = await twoSites({ canSubscribe: (_user, name) => rooms.has(name) })
    const client = (await open(second.url)) as Client
    onTestFinished(() => client.close())
    const heard: string[] = []
    const lost: string[] = []
    const onLost = ({ message }: Error) => void lost.push(message)
    for (const room of rooms)
      await client.subscribe(room, ({ topic }) => void heard.push(topic), { onLost })
    await client.watchPresence('room.1', () => {}, { onLost })
    rooms.delete('room.1')
    first.node.users.endSubscriptions('ada', '*.1', { reason: 'removed from the room' })
    await until(() => lost.length === 2)
    expect(new Set(lost)).toEqual(
      new Set(['the subscription to room.1 ended: removed from the room']),
    )
    for (const room of ['room.1', 'room.2']) first.node.publish(room, 1)
    await until(() => heard.length > 0)
    expect(heard).toEqual(['room.2'])
    await expect(client.subscribe('room.1', () => {})).rejects.toThrow('may not subscribe')
  })

  it('ends a call that waits for the topic', async () => {
    const { logIn, node } = await startSite({ canSubscribe: () => true })
    const client = await logIn({ id: 'ada', call: ['echo'] })
    const waiting = client.callWith({ waitFor: { event: { topic: 'room.1' } } }, 'echo', 'event')
    await client.call('echo', 1)
    node.users.endSubscriptions('ada', 'room.1')
    node.publish('room.1', 'secret')
    await expect(waiting).rejects.toThrow('withdrawn')
  })

  it('spares a connection whose call for the topic has ended', async () => {
    const { logIn, node } = await startSite({ canSubscribe: () => true })
    const client = await logIn({ id: 'ada', call: ['echo'] }, { reconnect: false })
    for (const [name, other] of [
      ['room.1', 'room.2'],
      ['room.2', 'room.1'],
    ] as const) {
      const waiting = client.callWith({ waitFor: { event: { topic: name } } }, 'echo', 1)
      await client.call('echo', 1)
      node.users.endSubscriptions('ada', other)
      node.publish(name, 'news')
      expect(await waiting).toBe(1)
    }
  })

  it('overrules an answer of canSubscribe that was on its way', async () => {
    let isMember = true
    const { logIn, node } = await startSite({
      canSubscribe() {
        const answer = isMember
        isMember = false
        if (answer) node.users.endSubscriptions('ada', 'room.1')
        return answer
      },
    })
    await expect((await logIn(ADA)).subscribe('room.1', () => {})).rejects.toThrow('may not')
  })

  it('needs the id of a user', async () => {
    const { users } = (await startSite()).node
    expect(() => users.disconnect(undefined as never)).toThrow("'userId'")
    expect(() => users.endSubscriptions('ada', undefined as never)).toThrow("'pattern'")
    expect(() => users.revoke('ada', { seconds: -1 })).toThrow("'seconds'")
    for (const clockSkewSeconds of [-1, 61])
      expect(() => users.revoke('ada', { clockSkewSeconds })).toThrow("'clockSkewSeconds'")
  })
})

describe('canSubscribe', () => {
  it('finishes before later requests run, and allows nothing if it throws', async () => {
    const { logIn, node } = await startSite({
      async canSubscribe(_user, name) {
        await new Promise(setImmediate)
        if (name === 'broken') throw new Error('no database')
        return true
      },
    })
    node.register('announce', () => node.publish('room.1', 1))
    const client = await logIn({ id: 'ada', call: ['announce'] })
    const [, deliveries] = await Promise.all([
      client.subscribe('room.1', () => {}),
      client.call('announce'),
    ])
    expect(deliveries).toBe(1)
    await expect(client.subscribe('broken', () => {})).rejects.toThrow('cannot be checked')
    for (const name of ['room.*', 'mpreg.discovery.delta'])
      await expect(client.subscribe(name, () => {})).rejects.toThrow('may not')
  })
})

describe('an expiring login', () => {
  it('ends the connection', async () => {
    const site = await startSite()
    const { ended } = await logInOnce(site, { ...ADA, expiresAt: now() + 3600 })
    site.skip(3600)
    expect(await ended).toMatchObject({ status: 401, reason: 'the login has expired' })
  })
})

describe("a user's limits", () => {
  it('refuse a further connection, until one has closed', async () => {
    const { logIn } = await startSite({ userLimits: { connectionsMax: 2 } })
    const [first] = [await logIn(ADA), await logIn(ADA)]
    await expect(logIn(ADA)).rejects.toMatchObject({
      status: 429,
      reason: expect.stringContaining('2 connections'),
    })
    await logIn({ id: 'bob' })
    await logIn({ ...ADA, id: 'eve', limits: { connectionsMax: 1 } })
    await expect(logIn({ id: 'eve', limits: { connectionsMax: 1 } })).rejects.toThrow(
      '1 connections',
    )
    await first?.close()
    await until(() => logIn(ADA).catch(() => false))
  })

  it('count the subscriptions and watches of all connections together', async () => {
    const { logIn } = await startSite({ userLimits: { subscriptionsMax: 3 } })
    const [first, second] = [await logIn(ADA), await logIn(ADA)]
    const held = await first.subscribe(['user.ada.1', 'user.ada.2'], () => {})
    await second.watchPresence('user.ada.3', () => {})
    await expect(second.subscribe('user.ada.4', () => {})).rejects.toThrow(
      'at most 3 subscriptions',
    )
    await held.unsubscribe()
    await second.subscribe('user.ada.4', () => {})
  })

  it('refuse requests beyond the rate with 429, on the socket and at the gateway', async () => {
    const userLimits = { requestsPerSecond: 1, subscriptionsMax: 1 }
    const { host, logIn } = await startSite({ userLimits, gateway: { functions: ['echo'] } })
    const grant = { id: 'ada', call: ['echo'], publish: ['out'] }
    const client = await logIn(grant)
    const many = <T>(make: () => Promise<T>) => Promise.all(Array.from({ length: 50 }, make))
    await expect(many(() => client.call('echo', 1))).rejects.toMatchObject({ rpcCode: 429 })
    await expect(many(() => client.publish('out', 1))).rejects.toThrow('1 requests a second')
    const headers = { authorization: `Bearer ${tokenOf(grant)}` }
    const responses = await many(() => post(`http://${host}/api/echo`, [1], headers))
    expect(responses.map(({ status }) => status)).toContain(429)
    expect(await (await logIn({ ...grant, id: 'bob' })).call('echo', 1)).toBe(1)
  })

  it('appear in the metrics', async () => {
    const settings = { monitoringEnabled: true, monitoringPort: 0 }
    const { logIn, node, url } = await startSite({ userLimits: { connectionsMax: 1 } }, settings)
    const metrics = async () => (await fetch(`${node.monitoringUrl}/metrics/prometheus`)).text()
    const client = await logIn(ADA)
    await Promise.allSettled([logIn(ADA), connect(url)])
    for (const name of [
      'mpreg_user_connections',
      'mpreg_user_logins_refused_total',
      'mpreg_user_requests_limited_total',
    ])
      expect(await metrics()).toMatch(new RegExp(`^${name}(\\{.*\\})? 1$`, 'm'))
    await client.close()
    await until(async () => /^mpreg_user_connections(\{.*\})? 0$/m.test(await metrics()))
  })
})
