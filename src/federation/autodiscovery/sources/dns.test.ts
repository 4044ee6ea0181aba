import { describe, expect, it } from 'vitest'
import { type DnsOptions, dnsSource } from './dns.ts'

const { signal } = new AbortController()

function source(options: Partial<DnsOptions>) {
  return dnsSource(
    { name: '_mpreg._tcp.example.org', intervalSeconds: 1, scheme: 'ws', ...options },
    {
      srv: async () => [{ priority: 10, weight: 5, port: 9000, name: 'node.example.org.' }],
      addresses: async (name) =>
        name === 'node.example.org.' ? ['10.0.0.7'] : ['10.0.0.1', '::1'],
    },
  )
}

describe('DNS as a source', () => {
  it('creates a cluster for each SRV record', async () => {
    expect((await source({}).ask(signal)).clusters).toMatchObject([
      {
        cluster_id: 'node.example.org',
        server_url: 'ws://node.example.org:9000',
        bridge_url: 'ws://node.example.org:10000',
        metadata: { dns_priority: '10', dns_weight: '5', dns_host: 'node.example.org' },
        discovery_source: 'dns_srv',
      },
    ])
  })

  it('asks the same server for the addresses of hosts that only it knows', async () => {
    const { clusters } = await source({ server: '127.0.0.1:8600', resolvesHosts: true }).ask(signal)
    expect(clusters.map(({ server_url }) => server_url)).toEqual(['ws://10.0.0.7:9000'])
  })

  it('lists the other hosts when the address lookup for one gets no answer', async () => {
    const records = ['one', 'two'].map((name) => ({ priority: 1, weight: 1, port: 9000, name }))
    const io = {
      srv: async () => records,
      async addresses(name: string) {
        if (name === 'one') throw new Error('the name server did not answer')
        return ['10.0.0.2']
      },
    }
    const { clusters } = await dnsSource(
      { name: 'x', intervalSeconds: 1, scheme: 'ws', resolvesHosts: true },
      io,
    ).ask(signal)
    expect(clusters.map(({ server_url }) => server_url)).toEqual([
      'ws://one:9000',
      'ws://10.0.0.2:9000',
    ])
  })

  it('lists every address of a name', async () => {
    const { clusters } = await source({ port: 7400, scheme: 'wss' }).ask(signal)
    expect(clusters.map(({ server_url }) => server_url)).toEqual([
      'wss://10.0.0.1:7400',
      'wss://[::1]:7400',
    ])
  })
})
