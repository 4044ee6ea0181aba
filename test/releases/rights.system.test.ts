/**
 * Nodes of release 0.2.0 name no callers and limit no tokens. Beside one, or with one on the
 * way, nothing is allowed that was not.
 */
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { type Client, connect } from '../../src/client-node.ts'
import { createNode, type Node, type SettingsInput } from '../../src/node/app/index.ts'
import { type Actor, startActor } from '../support/actor.ts'
import { buildRelease } from './releases.ts'

const PATIENCE = { timeout: 60_000, interval: 50 }
const shared = {
  port: 0,
  authTokens: { pages: 'public', services: 'secret' },
  peerAuthTokens: { nodes: 'secret-of-nodes' },
  peerAuthToken: 'secret-of-nodes',
  enableDefaultQueue: true,
  gossipInterval: 0.3,
  monitoringEnabled: false,
  logLevel: 'CRITICAL',
} as const satisfies SettingsInput
/**
 * The route from `door` to `desk` leads through the old node, because only that node has a bridge.
 */
const admitted = (remoteClusterId: string) => ({
  federationMode: 'explicit_bridging' as const,
  allowedForeignClusterIds: [remoteClusterId],
})
const bridged = (remoteClusterId: string, allowedRemoteNodes: readonly string[] = []) => ({
  federationMode: 'explicit_bridging' as const,
  explicitBridges: [{ remoteClusterId, allowedRemoteNodes }],
})
const tokenRights = { pages: { call: ['prices.*', 'rules.*'] } }

const ran: string[] = []
const nodes: Node[] = []
const clients: Client[] = []
let old: Actor

async function start(settings: SettingsInput): Promise<Node> {
  const node = await createNode({ ...shared, ...settings })
  nodes.push(node)
  const { name } = node.settings
  const run = (fun: string) => () => void ran.push(fun)
  node.register(`prices.${name}`, () => 42)
  node.register(`refund.${name}`, run('refund'))
  node.register(`rules.not-pages.${name}`, run('not-pages'), {
    authorize: ({ caller }) => caller.credential !== 'pages',
  })
  node.register(`rules.not-foreign-pages.${name}`, run('not-foreign-pages'), {
    authorize: ({ caller }) => caller.identity !== 'emea/pages',
  })
  node.register(`rules.nobody.${name}`, run('nobody'), {
    authorize: ({ caller }) => caller.credential === null,
  })
  await node.start()
  return node
}

async function clientOf(url: string, authToken: string): Promise<Client> {
  const client = await connect({ url, authToken })
  clients.push(client)
  return client
}

beforeAll(async () => {
  const emea = { clusterId: 'emea', tokenRights }
  const door = await start({ ...emea, name: 'door', federationConfig: admitted('apac') })
  old = await startActor(buildRelease('0.2.0').module('index.js'))
  await old.start({
    ...shared,
    clusterId: 'emea',
    name: 'old',
    peers: [door.url],
    federationConfig: bridged('apac'),
  })
  await start({
    ...emea,
    name: 'shop',
    peers: [old.url],
    federationConfig: admitted('apac'),
  })
  await start({
    clusterId: 'apac',
    name: 'desk',
    peers: [old.url],
    federationConfig: bridged('emea', [old.url]),
  })
}, 120_000)
afterAll(async () => {
  for (const client of clients) await client.close()
  for (const node of nodes.toReversed()) await node.stop()
  await old?.end()
})

async function refusals(client: Client, functions: readonly string[]): Promise<unknown[]> {
  ran.length = 0
  const codes = await Promise.all(
    functions.map((fun) =>
      client.call(fun).then(
        () => 'allowed',
        (error: { rpcCode?: number }) => error.rpcCode ?? error,
      ),
    ),
  )
  expect(ran).toEqual([])
  return codes
}

it('a client of an old node may call only what every listed token may, and passes no rule that checks the caller', async () => {
  const page = await clientOf(old.url, 'public')
  await vi.waitFor(async () => expect(await page.call('prices.shop')).toBe(42), PATIENCE)
  const forbidden = [
    'refund.shop',
    'rules.not-pages.shop',
    'rules.not-foreign-pages.shop',
    'rules.nobody.shop',
    'refund.door',
    'rules.not-pages.door',
  ]
  expect(await refusals(page, forbidden)).toEqual(forbidden.map(() => 403))
})

it('a client whose calls pass through an old node is not mistaken for another caller', async () => {
  const page = await clientOf(nodes[0]?.url ?? '', 'public')
  const service = await clientOf(nodes[0]?.url ?? '', 'secret')
  await vi.waitFor(async () => expect(await page.call('prices.desk')).toBe(42), PATIENCE)
  const traced = await service.callTraced({}, 'prices.desk')
  expect(JSON.stringify(traced)).toContain(old.url)
  const rules = ['rules.not-pages.desk', 'rules.not-foreign-pages.desk', 'rules.nobody.desk']
  expect(await refusals(page, [...rules, 'refund.desk'])).toEqual([403, 403, 403, 403])
  expect(await refusals(service, rules)).toEqual([403, 403, 403])
  // This function has no rule that checks the caller.
  await service.call('refund.desk')
  expect(ran).toEqual(['refund'])
})
