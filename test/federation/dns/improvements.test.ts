/** Tests the ways in which the DNS gateway improves on that of the Python implementation. */
import { decode } from 'dns-packet'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { resolveDns, type SettingsInput } from '../../../src/index.ts'
import { waitUntil } from '../../../src/testing.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { sentRaw } from './raw-question.ts'

interface Gateway {
  readonly node: MonitoredNode
  readonly port: number
}

const started: Gateway[] = []
afterAll(() => Promise.all(started.map(({ node }) => node.stop())))

async function gatewayOf(settings: SettingsInput = {}): Promise<Gateway> {
  const node = await startMonitored({ dnsGatewayEnabled: true, ...settings }, (own) => {
    own.register('Price', () => 1, { namespace: 'Shop.Eu' })
  })
  const gateway = {
    node,
    port: (await node.json('/dns/metrics')).body.dns_gateway.udp_port as number,
  }
  started.push(gateway)
  return gateway
}

const ask = ({ port }: Gateway, name: string, type = 'A') =>
  resolveDns(name, type, { host: '127.0.0.1', port, timeoutMs: 10_000 })
const register = ({ node }: Gateway, fields: object) =>
  node.node.callWith({ kwargs: { port: 80, targets: ['10.0.0.1'], ...fields } }, 'dns_register')

let gateway: Gateway
beforeAll(async () => {
  gateway = await gatewayOf()
  await register(gateway, {
    name: 'Feed',
    namespace: 'Market',
    metadata: { note: 'x'.repeat(600) },
  })
  await waitUntil(
    'it is found',
    async () => (await ask(gateway, 'feed.market.mpreg')).answers.length > 0,
  )
})

describe('the DNS gateway', () => {
  it('rpc improvement 28: starts without configured ports', () => {
    expect(gateway.port).toBeGreaterThan(0)
  })

  it('rpc improvement 29: splits long TXT records', async () => {
    const { tcp_port: port } = (await gateway.node.json('/dns/metrics')).body.dns_gateway
    // The full answer does not fit into a datagram.
    const { answers } = await resolveDns('feed.market.mpreg', 'TXT', {
      host: '127.0.0.1',
      port,
      useTcp: true,
      timeoutMs: 10_000,
    })
    expect(answers.some(({ rdata }) => rdata.replace(/[^x]/g, '').length === 600)).toBe(true)
  })

  it('rpc improvement 30: rate-limits clients, supports larger datagrams, and advertises a negative-caching TTL', async () => {
    const strict = await gatewayOf({ dnsClientQuestionsPerSecondMax: 1 })
    const codes = await Promise.all(
      Array.from({ length: 5 }, async () => (await ask(strict, 'nope.mpreg')).rcode),
    )
    expect(codes).toContain('REFUSED')

    const texts = Array.from({ length: 4 }, (_, index) => `10.1.0.${index}`)
    await register(gateway, {
      name: 'many',
      namespace: 'ops',
      targets: [...texts, ...Array.from({ length: 40 }, (_, index) => `10.2.0.${index}`)],
    })
    await waitUntil(
      'it is found',
      async () => (await ask(gateway, 'many.ops.mpreg')).answers.length > 0,
    )
    const { port } = gateway
    const plain = await sentRaw({ port, name: 'many.ops.mpreg' })
    const large = await sentRaw({ port, name: 'many.ops.mpreg', udpBytesMax: 1_232 })
    expect([plain.length <= 512, (decode(plain).answers ?? []).length < 44]).toEqual([true, true])
    expect([large.length > 512, (decode(large).answers ?? []).length]).toEqual([true, 44])
    expect(decode(await sentRaw({ port })).authorities).toMatchObject([
      { type: 'SOA', name: 'mpreg' },
    ])
  })

  it('rpc improvement 31: finds names that contain capitals, and functions with an explicit namespace', async () => {
    expect((await ask(gateway, 'FEED.market.MPREG')).answers).toHaveLength(1)
    expect((await ask(gateway, '_mpreg._tcp.price.shop.eu.mpreg', 'SRV')).answers).toHaveLength(1)
  })

  it('gives the same answers as discovery on a node in resolver mode', async () => {
    const resolver = await gatewayOf({
      discoveryResolverMode: true,
      discoveryResolverNamespaces: ['shop'],
    })
    await register(resolver, { name: 'web', namespace: 'shop' })
    await register(resolver, { name: 'web', namespace: 'other' })
    await waitUntil(
      'it is found',
      async () => (await ask(resolver, 'web.shop.mpreg')).answers.length > 0,
    )
    const { items } = (await resolver.node.node.call('catalog_query', {
      entry_type: 'services',
    })) as { items: { namespace: string }[] }
    expect(items.map(({ namespace }) => namespace)).toEqual(['shop'])
    expect(await ask(resolver, 'web.other.mpreg')).toMatchObject({ rcode: 'NXDOMAIN' })
  })
})
