/**
 * A browser has a token that visitors can read. It may do only what the settings list, whether on
 * its own node, on another node or in another cluster. The functions there authorize it by the same
 * token name.
 */
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { type Client, connect, connectCluster } from '../../../src/client-node.ts'
import type { Call } from '../../../src/core/rpc/index.ts'
import { createNode, type Node, type SettingsInput } from '../../../src/node/app/index.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { CertificateDirectory, mintCertificate } from '../../core/transport/mint-certificate.ts'

const PATIENCE = { timeout: 60_000, interval: 50 }
const PAGES = {
  call: ['prices.*', 'rules.*', 'cache_get', 'queue_send', 'queue_info', 'queue_route_topic'],
  publish: ['clicks.#'],
  subscribe: ['orders.public.#'],
}
const PLACES = ['door', 'shop', 'desk'] as const
type Place = (typeof PLACES)[number]
const secretOfNodes = {
  peerAuthTokens: { nodes: 'secret-of-nodes' },
  peerAuthToken: 'secret-of-nodes',
}

const nodes = new Map<Place, Node>()
/** Functions that ran although the browser may not call them. */
const ran: string[] = []
let page: Client
let service: Client

async function start(name: Place, settings: SettingsInput): Promise<void> {
  const node = await createNode({
    name,
    port: 0,
    ...secretOfNodes,
    enableDefaultQueue: true,
    enableDefaultCache: true,
    cacheCapacityMb: 8,
    gossipInterval: 0.3,
    monitoringEnabled: false,
    logLevel: 'CRITICAL',
    ...settings,
  })
  nodes.set(name, node)
  const forbidden = (fun: string) => () => void ran.push(fun)
  const identityOf = (place: Place, token: string) => (place === 'desk' ? `emea/${token}` : token)
  const by = (test: (caller: Call['caller']) => boolean) => (call: Call) => test(call.caller)
  node.register(`prices.quote.${name}`, (fig = 2) => fig * 21)
  node.register(`prices.kept.${name}`, () => 'kept', { cache: { ttlSeconds: 60 } })
  node.register(`prices.for.${name}`, ({ caller }: Call) => caller.identity, { withCall: true })
  node.register(`prices.rows.${name}`, function* () {
    yield* [1, 2]
    return 'end'
  })
  node.register(`rules.pages.${name}`, () => 'for pages', {
    authorize: by((caller) => caller.identity === identityOf(name, 'pages')),
  })
  node.register(`rules.both.${name}`, () => 'for both', {
    authorize: by((caller) =>
      ['pages', 'services'].includes((caller.identity ?? '').replace('emea/', '')),
    ),
  })
  const services = identityOf(name, 'services')
  for (const [fun, authorize] of [
    ['only', by((caller) => caller.identity === services)],
    ['not', by((caller) => caller.identity !== identityOf(name, 'pages'))],
    ['credential', by((caller) => caller.credential !== 'pages')],
  ] as const)
    node.register(`rules.${fun}.${name}`, forbidden(`rules.${fun}.${name}`), { authorize })
  node.register(`rules.hook.${name}`, forbidden(`rules.hook.${name}`))
  node.use({
    before({ caller, fun }) {
      if (fun.startsWith('rules.hook.') && caller.identity !== services)
        throw new Error('for services only')
    },
  })
  node.register(`refund.${name}`, forbidden(`refund.${name}`))
  node.register(`refund.kept.${name}`, forbidden('refund.kept'), { cache: { ttlSeconds: 60 } })
  node.register(`refund.rows.${name}`, function* () {
    ran.push(`refund.rows.${name}`)
    yield 1
  })
  await node.start()
}

beforeAll(async () => {
  const emea: SettingsInput = {
    clusterId: 'emea',
    authTokens: { pages: 'public', services: 'secret' },
    tokenRights: { pages: PAGES },
    federationConfig: {
      federationMode: 'explicit_bridging',
      explicitBridges: [{ remoteClusterId: 'apac' }],
    },
  }
  await start('door', emea)
  const peers = [nodes.get('door')?.url ?? '']
  await start('shop', { ...emea, peers })
  await start('desk', {
    peers,
    clusterId: 'apac',
    authTokens: { pages: 'of apac' },
    tokenRights: { 'emea/pages': PAGES },
    federationConfig: {
      federationMode: 'explicit_bridging',
      explicitBridges: [{ remoteClusterId: 'emea' }],
    },
  })
  const url = peers[0] as string
  page = await connect({ url, authToken: 'public' })
  service = await connect({ url, authToken: 'secret' })
  await vi.waitFor(async () => {
    for (const place of PLACES) {
      expect(await service.call(`prices.quote.${place}`)).toBe(42)
      await service.callWith(inCluster(place), 'queue_create', `work.${place}`).catch(() => {})
      expect(await service.call('queue_info', `work.${place}`)).toMatchObject({})
    }
  }, PATIENCE)
  await service.cache.put('shop:figs', 7)
}, 120_000)

afterAll(async () => {
  await Promise.all([page?.close(), service?.close()])
  for (const node of [...nodes.values()].toReversed()) await node.stop()
})

const inCluster = (place: Place) => ({ targetCluster: place === 'desk' ? 'apac' : 'emea' })

/** Checks that the browser receives what the application on a node publishes. */
async function hears(pattern: string, topic: string, from: Place): Promise<unknown> {
  const heard: unknown[] = []
  const subscription = await page.subscribe(pattern, ({ payload }) => heard.push(payload))
  await vi.waitFor(() => {
    nodes.get(from)?.publish(topic, topic)
    expect(heard).toContain(topic)
  }, PATIENCE)
  return subscription.unsubscribe()
}

const allowed: Readonly<Record<string, (place: Place) => Promise<unknown>>> = {
  'call a function': (at) => page.call(`prices.quote.${at}`),
  'call it with arguments': (at) => page.call(`prices.quote.${at}`, 3),
  'call it by keyword': (at) => page.callWith({ kwargs: { fig: 3 } }, `prices.quote.${at}`),
  'call a version of it': (at) => page.callWith({ versionConstraint: '>=1' }, `prices.quote.${at}`),
  'call it in its cluster': (at) => page.callWith(inCluster(at), `prices.quote.${at}`),
  'get a kept result': (at) => page.call(`prices.kept.${at}`),
  'get it once more': (at) => page.call(`prices.kept.${at}`),
  'read a stream': (at) => page.stream(`prices.rows.${at}`).result,
  'run a graph': (at) =>
    page.request([
      { name: 'one', fun: `prices.quote.${at}`, args: [1] },
      { name: 'two', fun: `prices.quote.${at}`, args: ['one'] },
    ]),
  'call many at once': (at) =>
    Promise.all(Array.from({ length: 50 }, () => page.call(`rules.pages.${at}`))),
  'call what is for pages': (at) => page.call(`rules.pages.${at}`),
  'call what is for several': (at) => page.call(`rules.both.${at}`),
  'be known by its name': async (at) =>
    expect(await page.call(`prices.for.${at}`)).toBe(at === 'desk' ? 'emea/pages' : 'pages'),
  'send to a queue': (at) =>
    Promise.all(['a job', 'another'].map((job) => page.send(`work.${at}`, job))),
  'ask about a queue': (at) => page.call('queue_info', `work.${at}`),
  'publish a click': (at) => page.publish(`clicks.${at}`, 1),
  'hear a topic': (at) => hears(`orders.public.${at}`, `orders.public.${at}`, at),
  'hear topics': (at) => hears('orders.public.*', `orders.public.${at}`, at),
  'wait for a topic': async (at) => {
    const waitFor = { order: { topic: 'orders.public.#', backlogSeconds: 60 } }
    return page.callWith({ waitFor }, `prices.kept.${at}`)
  },
  'read the cache': () => page.cache.get('shop:figs'),
}

const forbidden: Readonly<Record<string, (place: Place) => Promise<unknown>>> = {
  'call another function': (at) => page.call(`refund.${at}`),
  'call it in its cluster': (at) => page.callWith(inCluster(at), `refund.${at}`),
  'call it in a graph': (at) =>
    page.request([
      { name: 'one', fun: `prices.quote.${at}`, args: [1] },
      { name: 'two', fun: `refund.${at}`, args: ['one'] },
    ]),
  'get its kept result': (at) => page.call(`refund.kept.${at}`),
  'read its stream': (at) => page.stream(`refund.rows.${at}`).result,
  'call what is for services': (at) => page.call(`rules.only.${at}`),
  'call what is for all but pages': (at) => page.call(`rules.not.${at}`),
  'call what is for all but the token pages': (at) => page.call(`rules.credential.${at}`),
  'pass a hook of the node': (at) => page.call(`rules.hook.${at}`),
  'empty a queue': (at) => page.call('queue_purge', `work.${at}`),
  'look into a queue': (at) => page.call('queue_peek', `work.${at}`),
  'wait for a message of a queue': (at) =>
    page.callWith({ waitFor: { job: { queue: `work.${at}` } } }, `prices.quote.${at}`),
  'route topics to a queue': (at) => page.call('queue_route_topic', '#', `work.${at}`),
  'publish an order': (at) => page.publish(`orders.public.${at}`, 'fake'),
  'hear everything': () => page.subscribe('#', () => {}),
  'hear what was before': (at) =>
    page.subscribe(`orders.secret.${at}`, () => {}, { backlogSeconds: 60 }),
  'wait for a secret topic': (at) =>
    page.callWith({ waitFor: { order: { topic: 'orders.#' } } }, `prices.quote.${at}`),
  'have results published elsewhere': (at) =>
    page.request([{ name: 'one', fun: `prices.quote.${at}`, args: [1] }], {
      returnIntermediateResults: true,
      intermediateResultCallbackTopic: `orders.public.${at}`,
    }),
  'report as the request of others': (at) => page.callWith({ id: 'nightly' }, `prices.quote.${at}`),
  'write the cache': (at) => page.cache.put(`shop:${at}`, 1),
}

describe.for(PLACES)('a browser token, for targets at %s', (place) => {
  it('may do the 20 listed things', async () => {
    await service.call(`refund.kept.${place}`)
    const wrong: string[] = []
    for (const [what, run] of Object.entries(allowed))
      await run(place).catch((error) => wrong.push(`${what}: ${error}`))
    expect(wrong).toEqual([])
    expect(Object.keys(allowed)).toHaveLength(20)
  })

  it('may not do 20 other things, and none of them runs', async () => {
    ran.length = 0
    const wrong: string[] = []
    for (const [what, run] of Object.entries(forbidden)) {
      const answer = await run(place).then(
        () => 'allowed',
        (error: Error) => `${error.name}: ${error.message} ${JSON.stringify(error)}`,
      )
      if (!/403|forbidden|may not|for services only|another cluster/i.test(answer))
        wrong.push(`${what}: ${answer}`)
    }
    expect(wrong).toEqual([])
    expect(ran).toEqual([])
    expect(Object.keys(forbidden)).toHaveLength(20)
  })
})

describe('a forbidden operation', () => {
  it("is refused on the node where it would run if the client's own node has no limits", async () => {
    const lax = await createNode({
      ...{ ...secretOfNodes, clusterId: 'emea', monitoringEnabled: false, logLevel: 'CRITICAL' },
      authTokens: { pages: 'public' },
      peers: [nodes.get('shop')?.url ?? ''],
      port: 0,
    })
    await lax.start()
    const client = await connect({ url: lax.url, authToken: 'public' })
    await vi.waitFor(
      async () => expect(await client.call('rules.pages.shop')).toBe('for pages'),
      PATIENCE,
    )
    ran.length = 0
    const refused = { rpcCode: 403 }
    await expect(client.call('refund.shop')).rejects.toMatchObject(refused)
    await expect(client.call('rules.not.shop')).rejects.toMatchObject(refused)
    await expect(client.call('queue_purge', 'work.shop')).rejects.toMatchObject(refused)
    expect(ran).toEqual([])
    // The application that embeds a node has no caller name and no limits.
    expect(await lax.call('refund.shop')).toBe(null)
    await client.close()
    await lax.stop()
  })

  it('does not stop a cluster client from discovering the other nodes', async () => {
    const url = nodes.get('door')?.url ?? ''
    await using cluster = await connectCluster({ seeds: url, authToken: 'public' })
    expect(await cluster.call('prices.quote.shop')).toBe(42)
    await expect(cluster.call('refund.shop')).rejects.toMatchObject({ rpcCode: 403 })
    expect(await cluster.call('prices.quote.door')).toBe(42)
  })
})

it('the name of a caller is trusted between nodes that authenticate each other with certificates', async () => {
  using files = new CertificateDirectory()
  const ca = mintCertificate({ name: 'CA', isCa: true })
  const tlsCaFile = files.write('ca.crt', ca.certPem)
  const startSecure = async (name: string, peers: readonly string[]) => {
    const { certFile, keyFile } = files.add(name, mintCertificate({ name, issuer: ca }))
    const node = await createNode({
      ...{ name, peers, port: 0, monitoringEnabled: false, logLevel: 'CRITICAL' },
      ...{ tlsCaFile, tlsCertFile: certFile, tlsKeyFile: keyFile, tlsRequireClientCert: true },
      listen: ['wss://127.0.0.1:0'],
      authTokens: { pages: 'public', services: 'secret' },
    })
    node.register(`rules.${name}`, () => name, {
      authorize: ({ caller }) => caller.credential === 'services',
    })
    await node.start()
    return node
  }
  const oak = await startSecure('oak', [])
  const elm = await startSecure('elm', [oak.endpoints.find((url) => url.startsWith('wss')) ?? ''])
  for (const [at, other] of [
    [oak, 'elm'],
    [elm, 'oak'],
  ] as const) {
    const services = await connect({ url: at.url, authToken: 'secret' })
    const pages = await connect({ url: at.url, authToken: 'public' })
    await vi.waitFor(
      async () => expect(await services.call(`rules.${other}`)).toBe(other),
      PATIENCE,
    )
    await expect(pages.call(`rules.${other}`)).rejects.toMatchObject({ rpcCode: 403 })
    await Promise.all([services.close(), pages.close()])
  }
  await elm.stop()
  await oak.stop()
}, 90_000)

it('the name of a caller reaches other clusters through a hub', async () => {
  const [port = 0] = await freePorts(1)
  const hub = `ws://127.0.0.1:${port}`
  const startLeaf = async (clusterId: string, own = 0) => {
    const node = await createNode({
      ...{ ...secretOfNodes, clusterId, port: own, monitoringEnabled: false },
      federationConfig: { federationMode: 'permissive_bridging' },
      ...{ fabricHubs: [hub], authTokens: { pages: 'public' }, logLevel: 'CRITICAL' },
    })
    node.register(`who.${clusterId}`, ({ caller }: Call) => caller.identity, { withCall: true })
    await node.start()
    return node
  }
  const all = [
    await startLeaf('middle', port),
    await startLeaf('oslo'),
    await startLeaf('bonn'),
  ] as const
  const client = await connect({ url: all[1].url, authToken: 'public' })
  for (const [cluster, name] of [
    ['oslo', 'pages'],
    ['middle', 'oslo/pages'],
    ['bonn', 'oslo/pages'],
  ] as const)
    await vi.waitFor(async () => expect(await client.call(`who.${cluster}`)).toBe(name), PATIENCE)
  await client.close()
  for (const node of all.toReversed()) await node.stop()
}, 90_000)
