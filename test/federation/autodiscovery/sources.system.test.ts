/**
 * Each discovery source is tested against a real server of its kind, or against a mock that follows
 * the server's documentation.
 */
import { createSocket } from 'node:dgram'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { decode, encode } from 'dns-packet'
import { afterEach, describe, expect, it } from 'vitest'
import { createRealEnv, type LogScope, silentLog } from '../../../src/core/base/index.ts'
import { Finder } from '../../../src/federation/autodiscovery/finder.ts'
import {
  openSource,
  type SourceConfig,
  sourceIo,
} from '../../../src/federation/autodiscovery/index.ts'
import { waitUntil } from '../../../src/testing.ts'
import {
  consulRegistry,
  dnsRegistry,
  etcdRegistry,
  fileRegistry,
  httpRegistry,
  isSkipped,
  kubernetesRegistry,
  type Registry,
} from '../../support/registries.ts'

/** The DNS response code for a server failure (RFC 1035, 4.1.1). */
const SERVFAIL = 2

const ends: (() => unknown)[] = []
afterEach(async () => {
  for (const end of ends.splice(0).reverse()) await end()
})

/** Polls one source repeatedly, as a node does. */
function finding(config: SourceConfig) {
  const warnings: string[] = []
  const log: LogScope = { ...silentLog, warn: (text) => warnings.push(text), scope: () => log }
  let changes = 0
  const finder = new Finder(
    { env: createRealEnv({ log }), isAlone: () => false, changed: () => changes++ },
    [openSource(config, sourceIo)],
  )
  finder.start()
  ends.push(() => finder.stop())
  const [status] = finder.sources
  if (status === undefined) throw new Error('it has no source')
  const ports = () =>
    status.clusters.map(({ server_url }) => Number(new URL(server_url).port)).sort((a, b) => a - b)
  return {
    status,
    warnings,
    changes: () => changes,
    lists: (...expected: number[]) =>
      waitUntil(`${expected} are listed`, () => `${ports()}` === `${expected}`),
  }
}

async function opened<R extends Registry>(open: () => Promise<R>): Promise<R> {
  const registry = await open()
  ends.push(() => registry.close())
  return registry
}

const kinds: readonly (readonly [string, () => Promise<Registry>])[] = [
  ['a file', fileRegistry],
  ['a server with a list', httpRegistry],
  ['the DNS', dnsRegistry],
  ['Consul', consulRegistry],
  ['etcd', etcdRegistry],
  ['Kubernetes', kubernetesRegistry],
]

describe.each(kinds)('%s as a source', (_, open) => {
  it.skipIf(isSkipped(open))(
    'control plane, better 36: lists the current entries, keeps its last list during an outage, and recovers afterwards',
    async () => {
      const registry = await opened(open)
      await registry.list([7401, 7402])
      const { changes, lists, status, warnings } = finding(registry.config)
      await lists(7401, 7402)
      await registry.list([7402, 7403])
      await lists(7402, 7403)
      const [before, logged] = [changes(), warnings.length]
      await registry.stop()
      await waitUntil('it is missed twice', () => status.counts.errors >= 2)
      expect([status.clusters.length, status.trouble?.isPartial, changes()]).toEqual([
        2,
        false,
        before,
      ])
      expect(warnings).toHaveLength(logged + 1)
      await registry.start()
      await waitUntil('it is back', () => status.trouble === undefined)
      await registry.list([])
      await lists()
      expect(status.counts.lost).toBeGreaterThanOrEqual(3)
    },
  )

  // DNS and etcd are skipped: resolvers do not pass on malformed DNS replies, and the real etcd
  // always answers correctly.
  it.skipIf(open === dnsRegistry || open === etcdRegistry)(
    'counts malformed answers and logs them once',
    async () => {
      const registry = await opened(open)
      await registry.list([7401])
      const { lists, status, warnings } = finding(registry.config)
      await lists(7401)
      registry.speakNonsense?.()
      await waitUntil('it is counted', () => status.counts.errors >= 2)
      expect(warnings).toHaveLength(1)
      expect(status.trouble?.reason).toMatch(/not JSON|without a list|has no list|line 1/)
      await lists(7401)
    },
  )
})

describe('answers that arrive in several parts', () => {
  it('are assembled from Kubernetes pages, even if a page expires in between', async () => {
    const { config, kubernetes, list } = await opened(kubernetesRegistry)
    await list([1, 2, 3, 4, 5])
    const { lists } = finding(config)
    await lists(1, 2, 3, 4, 5)
    expect([kubernetes().lists, kubernetes().pages]).toEqual([1, 3])
    kubernetes().forget()
    await list([1, 2, 3, 4, 5, 6])
    await lists(1, 2, 3, 4, 5, 6)
    expect(kubernetes().lists).toBeGreaterThan(1)
  })

  it('omit Kubernetes endpoints that are not ready', async () => {
    const { config, kubernetes } = await opened(kubernetesRegistry)
    const ready = (isReady: boolean) => ({
      addresses: ['127.0.0.1'],
      conditions: { ready: isReady },
    })
    kubernetes().put('one', [ready(true)], 1)
    kubernetes().put('two', [ready(false)], 2)
    const { lists } = finding(config)
    await lists(1)
    kubernetes().put('two', [ready(true)], 2)
    await lists(1, 2)
  })

  it.skipIf(isSkipped(etcdRegistry))(
    'skip etcd entries that do not describe a cluster',
    async () => {
      const { config, list, put } = await opened(etcdRegistry)
      await list([7401])
      await put('odd', '<html>')
      const { lists, status, warnings } = finding(config)
      await lists(7401)
      expect(status.trouble).toMatchObject({
        isPartial: true,
        reason: expect.stringContaining('/mpreg/fabric/clusters/odd is not JSON'),
      })
      expect(warnings).toHaveLength(1)
    },
  )

  it.skipIf(isSkipped(etcdRegistry))('are read from etcd page by page', async () => {
    const { config, list } = await opened(etcdRegistry)
    const ports = Array.from({ length: 450 }, (_, index) => 1000 + index)
    await list(ports)
    await finding(config).lists(...ports)
  })

  it.skipIf(isSkipped(dnsRegistry)).each([false, true])(
    'are requested from the DNS over TCP if they are too large for UDP (TCP from the start: %s)',
    async (useTcp) => {
      const { config, list } = await opened(() => dnsRegistry({ useTcp }))
      const ports = Array.from({ length: 100 }, (_, index) => 1000 + index)
      await list(ports)
      await finding(config).lists(...ports)
    },
  )
})

describe('a name server that answers for only one address family', () => {
  it('is still used for that family', async () => {
    const server = createSocket('udp4')
    ends.push(() => server.close())
    server.on('message', (message, { address, port }) => {
      const { id, questions = [] } = decode(message)
      const [{ name, type } = { name: '', type: 'A' as const }] = questions
      const [flags, answers] =
        type === 'A' ? [0, [{ type, name, ttl: 1, data: '10.0.0.1' }] as const] : [SERVFAIL, []]
      server.send(
        encode({ type: 'response', id, flags, questions, answers: [...answers] }),
        port,
        address,
      )
    })
    await new Promise<void>((resolve) => server.bind(0, '127.0.0.1', resolve))
    const { signal } = new AbortController()
    expect(
      await sourceIo.addresses('shop.test', {
        signal,
        server: `127.0.0.1:${server.address().port}`,
      }),
    ).toEqual(['10.0.0.1'])
  })
})

describe.skipIf(isSkipped(dnsRegistry))('the DNS source', () => {
  it('queries a server given by host name, and accepts its answer that the service does not exist (RFC 2782)', async () => {
    const { config, list } = await opened(dnsRegistry)
    await list([7401])
    await finding({ ...config, resolverHost: 'localhost' }).lists(7401)
    const { status, warnings } = finding({ ...config, service: '_none._tcp' })
    await waitUntil('it answers', () => status.counts.answers > 0)
    expect([status.clusters, warnings]).toEqual([[], []])
  })
})

describe.skipIf(isSkipped(etcdRegistry))('etcd with access control', () => {
  it('authenticates a user again after its tokens have expired, and names a user that is rejected', async () => {
    const registry = await opened(etcdRegistry)
    await registry.secure('s3cret')
    const { signal } = new AbortController()
    const login = { username: 'root', password: 's3cret' }
    const own = { cluster_id: 'shop', region: 'eu', server_url: 'ws://127.0.0.1:1' }
    const source = openSource({ ...registry.config, ...login }, sourceIo)
    const registration = source.register?.(own)
    expect(await registration?.renew(signal)).toBe(own.server_url)
    // etcd keeps its tokens in memory, so a restart invalidates them.
    await registry.stop()
    await registry.start()
    expect(await registration?.renew(signal)).toBe(own.server_url)
    expect((await source.ask(signal)).clusters).toHaveLength(1)
    const stranger = openSource({ ...registry.config, ...login, password: 'wrong' }, sourceIo)
    await expect(stranger.ask(signal)).rejects.toThrow('does not admit the user root')
  })
})

describe('Consul', () => {
  it('is watched with blocking queries, and queried from scratch when its index goes backwards', async () => {
    const { config, consul, list } = await opened(consulRegistry)
    await list([7401])
    const { lists, status } = finding({ ...config, discoveryInterval: 600 })
    await lists(7401)
    await waitUntil('a question waits', () => consul().waited > 0)
    const { answers } = status.counts
    await list([7401, 7402])
    await lists(7401, 7402)
    expect(status.counts.answers).toBe(answers + 1)
    await waitUntil('a question waits', () => consul().waited > 1)
    consul().resetIndex()
    await waitUntil('it waits again', () => consul().waited > 2)
    await list([7402])
    await lists(7402)
  })
})

describe('a registration', () => {
  it('with an HTTP registry succeeds on every success status (RFC 9110, 15.3)', async () => {
    const statuses = [201, 202, 204, 404, 500]
    const server = createServer((request, response) => {
      request.resume()
      response.writeHead(statuses.shift() ?? 500).end()
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    ends.push(() => server.close())
    const { port } = server.address() as AddressInfo
    const registration = openSource(
      { protocol: 'http_endpoint', discoveryUrl: `http://127.0.0.1:${port}` },
      sourceIo,
    ).register?.(own(1))
    for (const _status of [201, 202])
      expect(await registration?.renew(signal)).toBe('ws://127.0.0.1:1')
    await registration?.withdraw(signal)
    await registration?.withdraw(signal)
    await expect(registration?.renew(signal)).rejects.toThrow('answered 500')
  })

  const own = (port: number) => ({
    cluster_id: 'shop',
    region: 'eu',
    server_url: `ws://127.0.0.1:${port}`,
  })
  const { signal } = new AbortController()

  const registries = [
    ['Consul', consulRegistry],
    ['etcd', etcdRegistry],
  ] as const
  it.each(registries.filter(([, open]) => !isSkipped(open)))(
    'in %s belongs to one node until that node withdraws it or goes down',
    async (_, open) => {
      const { config } = await opened<Registry>(open)
      const source = (registrationTtl = 600) => openSource({ ...config, registrationTtl }, sourceIo)
      const [first, second] = [source().register?.(own(1)), source().register?.(own(2))]
      expect(await first?.renew(signal)).toBe('ws://127.0.0.1:1')
      expect(await second?.renew(signal)).toBe('ws://127.0.0.1:1')
      expect(await first?.renew(signal)).toBe('ws://127.0.0.1:1')
      const listed = async () =>
        (await source().ask(signal)).clusters.map(({ cluster_id, region, server_url }) => [
          cluster_id,
          region,
          server_url,
        ])
      expect(await listed()).toEqual([['shop', 'eu', 'ws://127.0.0.1:1']])
      await first?.withdraw(signal)
      // Only this registration may expire, because a busy machine can delay any step by a second.
      const expiring = source(1).register?.(own(1))
      expect(await expiring?.renew(signal)).toBe('ws://127.0.0.1:1')
      await waitUntil(
        'another node has it',
        async () => (await second?.renew(signal)) === 'ws://127.0.0.1:2',
      )
      expect(await expiring?.renew(signal)).toBe('ws://127.0.0.1:2')
      await expiring?.withdraw(signal)
      expect(await listed()).toEqual([['shop', 'eu', 'ws://127.0.0.1:2']])
      await second?.withdraw(signal)
      expect(await listed()).toEqual([])
      // After a process has ended, a new process with the same address takes over its leftover
      // registration.
      expect(await first?.renew(signal)).toBe('ws://127.0.0.1:1')
      expect(await source().register?.(own(1)).renew(signal)).toBe('ws://127.0.0.1:1')
    },
  )
})
