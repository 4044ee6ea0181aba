/**
 * Checks that the gateway and the client follow the DNS RFCs wherever Python nodes do not prescribe
 * a different answer.
 */
import { decode, encode } from 'dns-packet'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { Datagrams } from '../../../src/federation/dns/datagrams.ts'
import { resolveDns } from '../../../src/index.ts'
import { waitUntil } from '../../../src/testing.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { type RawQuestion, sentRaw } from './raw-question.ts'

let node: MonitoredNode
let port: number
const ask = (question: Partial<RawQuestion>) => sentRaw({ port, ...question })
const codeOf = (message: Buffer) => message.readUInt16BE(2) & 0xf
const resolve = (name: string, type: string) =>
  resolveDns(name, type, { host: '127.0.0.1', port, timeoutMs: 10_000 })

beforeAll(async () => {
  node = await startMonitored({
    dnsGatewayEnabled: true,
    dnsNameAddresses: true,
    dnsRefuseExternalNames: true,
  })
  port = (await node.json('/dns/metrics')).body.dns_gateway.udp_port
  const targets = Array.from({ length: 60 }, (_, at) => `10.0.0.${at + 1}`)
  const register = (fields: Record<string, unknown>) =>
    node.node.callWith({ kwargs: fields }, 'dns_register')
  await register({ name: 'many', namespace: 'ops', port: 80, targets })
  for (const [at, ttl_seconds] of [5, 30].entries())
    await register({
      name: 'two',
      namespace: 'ops',
      port: 80 + at,
      targets: [`10.1.0.${at}`],
      ttl_seconds,
    })
  await waitUntil(
    'they are found',
    async () => (await resolve('two.ops.mpreg', 'A')).answers.length > 1,
  )
})
afterAll(() => node?.stop())

describe('the DNS gateway', () => {
  it('refuses names outside its zone without claiming authority, so that a resolver tries the next server (RFC 1035, 4.1.1)', async () => {
    const refused = decode(await ask({ name: 'example.com' }))
    expect([refused.flag_aa, refused.flag_ra]).toEqual([false, false])
    expect(codeOf(await ask({ name: 'example.com' }))).toBe(5)
    const own = decode(await ask({ name: 'two.ops.mpreg' }))
    expect([own.flag_aa, own.flag_ra]).toEqual([true, false])
  })

  it('returns no NXDOMAIN for the ancestors of address names (RFC 8020)', async () => {
    const [srv] = (await resolve('_svc._tcp.two.ops.mpreg', 'SRV')).answers
    const target = srv?.rdata.split(' ').at(-1) ?? ''
    expect((await resolve(target.slice(0, -1), 'A')).answers).toHaveLength(1)
    expect((await resolve('host.mpreg', 'A')).rcode).toBe('NOERROR')
  })

  it('gives records of the same name and type the same TTL (RFC 2181, 5.2)', async () => {
    const { answers } = await resolve('two.ops.mpreg', 'A')
    expect(answers.map(({ ttl }) => ttl)).toEqual([5, 5])
  })

  it('returns the right error for unsupported EDNS versions, opcodes and classes', async () => {
    const version = await ask({ udpBytesMax: 1_232, ednsVersion: 1 })
    const [option] = decode(version).additionals ?? []
    expect([codeOf(version), option]).toMatchObject([0, { extendedRcode: 1, ednsVersion: 0 }])
    const notify = await ask({ flags: 4 << 11 })
    expect([codeOf(notify), (notify.readUInt16BE(2) >> 11) & 0xf]).toEqual([4, 4])
    expect(codeOf(await ask({ name: 'two.ops.mpreg', class: 'CH' }))).toBe(5)
  })

  // Only Linux routes all of 127.0.0.0/8 to the loopback interface.
  it.runIf(process.platform === 'linux')(
    'replies from the address that was queried, even if that address was added later (RFC 2181, 4.1)',
    async () => {
      const answer = encode({ type: 'response', id: 1 })
      const addresses = ['127.0.0.1', '127.0.0.2']
      const datagrams = await Datagrams.open(0, {
        host: '0.0.0.0',
        addresses: () => addresses,
        reply: () => answer,
      })
      try {
        for (const address of addresses)
          expect(await sentRaw({ port: datagrams.port, address })).toEqual(answer)
        addresses.splice(0, 1, '127.0.0.3')
        await datagrams.refresh()
        expect(await sentRaw({ port: datagrams.port, address: '127.0.0.3' })).toEqual(answer)
      } finally {
        await datagrams.close()
      }
    },
  )

  it('starts without an address that the host cannot use yet', async () => {
    // The link-local address is scoped to the loopback interface, which does not have it.
    const addresses = () => ['fe80::1%lo', '127.0.0.1']
    const answer = encode({ type: 'response', id: 1 })
    const datagrams = await Datagrams.open(0, { host: '::', addresses, reply: () => answer })
    try {
      expect(await sentRaw({ port: datagrams.port, address: '127.0.0.1' })).toEqual(answer)
    } finally {
      await datagrams.close()
    }
  })

  it('leaks no socket if it closes while a new address is being bound', async () => {
    const addresses = ['127.0.0.1']
    const options = { host: '0.0.0.0', addresses: () => addresses, reply: () => undefined }
    const datagrams = await Datagrams.open(0, options)
    addresses.push('127.0.0.4')
    const refreshed = datagrams.refresh()
    await datagrams.close()
    await refreshed
    const next = await Datagrams.open(datagrams.port, options)
    await next.close()
  })
})

describe('the DNS client', () => {
  it('gets all records, even those that do not fit into a datagram (RFC 2181, 9)', async () => {
    const { answers } = await resolve('many.ops.mpreg', 'A')
    expect(answers).toHaveLength(60)
    // This answer is too large even for the bigger datagrams of EDNS.
    expect((await resolve('_svc._tcp.many.ops.mpreg', 'SRV')).answers).toHaveLength(60)
  })
})
