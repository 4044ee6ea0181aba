import { createSocket } from 'node:dgram'
import { Resolver } from 'node:dns/promises'
import { connect } from 'node:net'
import { decode } from 'dns-packet'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type DnsResult, resolveDns } from '../../../src/index.ts'
import { waitUntil } from '../../../src/testing.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { sentRaw } from './raw-question.ts'

let node: MonitoredNode
/** The ports differ if another process already uses the UDP port's number for TCP. */
let ports: { readonly udp: number; readonly tcp: number }

const status = async () => (await node.json('/dns/metrics')).body.dns_gateway
const ask = (name: string, type = 'A', useTcp = false): Promise<DnsResult> =>
  resolveDns(name, type, {
    host: '127.0.0.1',
    port: useTcp ? ports.tcp : ports.udp,
    useTcp,
    timeoutMs: 10_000,
  })
const dataOf = ({ answers }: DnsResult) => answers.map(({ rdata }) => rdata)

beforeAll(async () => {
  node = await startMonitored({ name: 'front', dnsGatewayEnabled: true }, (own) =>
    own.register('shop.Price', () => 1),
  )
  const { tcp_port: tcp, udp_port: udp } = await status()
  ports = { tcp, udp }
  const register = (fields: object) => node.node.callWith({ kwargs: { ...fields } }, 'dns_register')
  await register({
    name: 'feed',
    namespace: 'market.eu',
    protocol: 'wss',
    port: 9000,
    targets: ['10.0.0.2', '::1', 'host.example'],
    priority: 3,
    weight: 4,
    ttl_seconds: 500,
  })
  const metadata = Object.fromEntries(
    Array.from({ length: 8 }, (_, i) => [`k${i}`, 'x'.repeat(197)]),
  )
  await register({ name: 'texts', namespace: 'market', port: 1, targets: ['10.0.0.9'], metadata })
  await waitUntil(
    'the services are found',
    async () => (await ask('texts.market.mpreg')).answers.length > 0,
  )
})
afterAll(() => node?.stop())

describe('the DNS gateway', () => {
  it('answers for services by name, protocol and type', async () => {
    const srv = await ask('_svc._tcp.feed.market.eu.mpreg', 'SRV')
    expect(dataOf(srv)).toEqual(['3 4 9000 10.0.0.2.', '3 4 9000 ::1.', '3 4 9000 host.example.'])
    expect(srv.answers[0]?.ttl).toBe(60)
    expect(dataOf(await ask('feed.market.eu.mpreg'))).toEqual(['10.0.0.2'])
    expect(await ask('_svc._udp.feed.market.eu.mpreg', 'SRV')).toMatchObject({
      rcode: 'NOERROR',
      answers: [],
    })
    expect(await ask('nope.mpreg')).toMatchObject({ rcode: 'NXDOMAIN' })
    expect(await ask('www.example.test')).toMatchObject({ rcode: 'NXDOMAIN' })
  })

  it('answers for functions and nodes, and refuses unknown types', async () => {
    const [, own = ''] = /:(\d+)$/.exec(node.node.url) ?? []
    expect(dataOf(await ask('_mpreg._tcp.echo.mpreg', 'SRV'))).toEqual([`0 0 ${own} 127.0.0.1.`])
    // DNS names are case-insensitive.
    expect(dataOf(await ask('_mpreg._tcp.price.shop.mpreg', 'SRV'))).toEqual([
      `0 0 ${own} 127.0.0.1.`,
    ])
    await expect(ask('echo.mpreg', 'nope')).rejects.toThrow('Unsupported qtype: NOPE')
  })

  it('truncates an answer that does not fit into a datagram, and sends it in full over TCP', async () => {
    const [message, tcp] = await Promise.all([
      sentRaw({ port: ports.udp, name: 'texts.market.mpreg', type: 'TXT' }),
      ask('texts.market.mpreg', 'TXT', true),
    ])
    const { answers = [], flag_tc: isCut } = decode(message)
    expect([message.length <= 512, isCut, answers.length > 0]).toEqual([true, true, true])
    expect(tcp.answers).toHaveLength(11)
    const { metrics } = await status()
    expect(metrics.udp_queries).toBeGreaterThan(0)
    expect(metrics.tcp_queries).toBeGreaterThan(0)
  })

  it('counts its queries and answers', async () => {
    const read = async () => (await node.get('/metrics/prometheus')).text()
    const numberOf = (text: string, series: string) =>
      Number(new RegExp(`^${series.replace(/[{}]/g, '\\$&')} (\\d+)$`, 'm').exec(text)?.[1])
    const before = await read()
    await ask('nope.mpreg')
    const after = await read()
    for (const series of [
      'mpreg_dns_questions_total{transport="udp"}',
      'mpreg_dns_answers_total{code="nxdomain"}',
    ]) {
      expect(numberOf(after, series)).toBe(numberOf(before, series) + 1)
    }
    expect(numberOf(after, 'mpreg_services_registered{state="announced"}')).toBeGreaterThanOrEqual(
      2,
    )
  })

  it('picks free ports and reports them', async () => {
    expect(await status()).toMatchObject({
      enabled: true,
      status: 'running',
      udp_port: expect.any(Number),
      tcp_port: expect.any(Number),
      zones: ['mpreg'],
    })
    expect(ports.udp).toBeGreaterThan(0)
  })

  it('returns no NXDOMAIN for a name that has names below it, and advertises a negative-caching TTL', async () => {
    for (const above of [
      'mpreg',
      'eu.mpreg',
      'market.eu.mpreg',
      '_tcp.feed.market.eu.mpreg',
      'price.shop.mpreg',
      'node.mpreg',
    ]) {
      expect([above, (await ask(above)).rcode]).toEqual([above, 'NOERROR'])
    }
    expect(dataOf(await ask('mpreg', 'SOA'))).toEqual([
      'mpreg. hostmaster.mpreg. 1 3600 600 86400 1',
    ])
  })

  it('works with the resolver of Node.js, which sees the targets in varying order', async () => {
    await node.node.callWith(
      {
        kwargs: {
          name: 'many',
          namespace: 'ops',
          port: 80,
          targets: ['10.1.0.1', '10.1.0.2', '10.1.0.3'],
        },
      },
      'dns_register',
    )
    const resolver = new Resolver()
    resolver.setServers([`127.0.0.1:${ports.udp}`])
    await waitUntil('it is found', () =>
      resolver.resolve4('many.ops.mpreg').then(
        () => true,
        () => false,
      ),
    )
    const firsts = new Set<string | undefined>()
    for (let i = 0; i < 3; i++) firsts.add((await resolver.resolve4('many.ops.mpreg'))[0])
    expect([...firsts].sort()).toEqual(['10.1.0.1', '10.1.0.2', '10.1.0.3'])
    expect(await resolver.resolveSrv('_svc._tcp.many.ops.mpreg')).toHaveLength(3)
  })

  it('answers several queries on one connection, and closes a connection that sends garbage', async () => {
    const question = Buffer.from(
      '123401000001000000000000046d616e79036f7073056d707265670000010001',
      'hex',
    )
    const framed = Buffer.concat([Buffer.from([0, question.length]), question])
    const socket = connect({ port: (await status()).tcp_port, host: '127.0.0.1' })
    let received = Buffer.alloc(0)
    socket.on('data', (data: Buffer) => {
      received = Buffer.concat([received, data])
    })
    socket.write(Buffer.concat([framed, framed, Buffer.from([0, 3, 1, 2, 3])]))
    await new Promise((resolve) => socket.once('close', resolve))
    const length = received.readUInt16BE(0) + 2
    expect(received.length).toBe(2 * length)
  })

  it('ignores messages that are not queries, and keeps working', async () => {
    const before = (await status()).metrics.error_responses
    const socket = createSocket('udp4')
    for (const message of ['000102', 'ff', '12340100000100000000000003'])
      socket.send(Buffer.from(message, 'hex'), ports.udp, '127.0.0.1')
    const metrics = await waitUntil('they are counted', async () => {
      const now = (await status()).metrics
      return now.error_responses === before + 3 && now
    })
    socket.close()
    expect(metrics.last_error).toEqual(expect.any(String))
    expect((await ask('texts.market.mpreg')).answers).toHaveLength(1)
  })
})
