import { mkdtempSync, rmSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { afterEach, describe, expect, it } from 'vitest'
import { createNode, type Node, type SettingsInput } from '../../../src/index.ts'
import { waitUntil } from '../../../src/testing.ts'

const ends: (() => unknown)[] = []
afterEach(async () => {
  for (const end of ends.splice(0).reverse()) await end()
})

async function start(settings: SettingsInput = {}): Promise<Node> {
  const node = await createNode({
    host: '127.0.0.1',
    gossipInterval: 0.25,
    logLevel: 'CRITICAL',
    monitoringEnabled: false,
    ...settings,
  })
  await node.start()
  ends.push(() => node.stop())
  return node
}

const listed = async (node: Node, namespace: string): Promise<readonly Record<string, unknown>[]> =>
  (
    (await node.callWith({ kwargs: { namespace } }, 'dns_list')) as {
      readonly items: readonly Record<string, unknown>[]
    }
  ).items

describe('services', () => {
  it('survive a restart, and are gone once they are removed', async () => {
    const dataDir = mkdtempSync(path.join(tmpdir(), 'mpreg-services-'))
    ends.push(() => rmSync(dataDir, { recursive: true, force: true }))
    const settings: SettingsInput = {
      name: 'keeper',
      persistenceConfig: { mode: 'sqlite', dataDir },
    }
    const feed = { name: 'feed', namespace: 'market', port: 9000 }
    const first = await start(settings)
    const answer = await first.callWith(
      {
        kwargs: {
          ...feed,
          targets: ['10.0.0.2', '10.0.0.2'],
          metadata: { tier: 'gold', none: null },
        },
      },
      'dns_register',
    )
    expect(answer).toMatchObject({
      registration_id: expect.any(String),
      service: {
        ...feed,
        protocol: 'tcp',
        targets: ['10.0.0.2'],
        scope: 'zone',
        metadata: { tier: 'gold' },
        priority: 0,
        weight: 0,
      },
    })
    await first.stop()
    const second = await start(settings)
    await waitUntil('it is announced', async () => (await listed(second, 'market')).length === 1)
    expect(await second.callWith({ kwargs: feed }, 'dns_unregister')).toMatchObject({
      removed: true,
    })
    expect(await second.callWith({ kwargs: feed }, 'dns_unregister')).toMatchObject({
      removed: false,
    })
    await waitUntil('it is gone', async () => (await listed(second, 'market')).length === 0)
  })

  it.each([
    [
      { name: 'a b', port: 1, targets: ['x'] },
      /name cannot be "a b": it must be one label of the DNS/,
    ],
    [
      { name: 'a', port: 70_000, targets: ['x'] },
      /port cannot be "70000": it must be a whole number from 1 to 65535/,
    ],
    [{ name: 'a', port: 1 }, /targets must have at least one host name or address/],
    [{ name: 'a', port: 1, targets: ['http://x'] }, /targets cannot be "http:\/\/x"/],
    [{ name: 'a', port: 1, targets: ['x'], ttl_seconds: 0 }, /ttl_seconds cannot be "0"/],
    [
      { name: 'a', port: 1, targets: ['x'], scope: 'planet' },
      /Unsupported discovery scope: planet/,
    ],
  ])('rpc improvement 32: are rejected if they are invalid: %j', async (fields, message) => {
    const node = await start()
    await expect(node.callWith({ kwargs: fields }, 'dns_register')).rejects.toThrow(message)
  })

  it('stay registered when an older registration that they replaced is removed', async () => {
    const node = await start()
    const init = { name: 'web', namespace: 'shop', port: 80, check: false as const }
    const first = node.services.register(init)
    node.services.register({ ...init, tags: ['new'] })
    first.unregister()
    expect(node.services.list()).toMatchObject([{ service: { name: 'web', tags: ['new'] } }])
  })

  it('of an application are found by other nodes as long as they pass their health check', async () => {
    let server: Server | undefined
    const listen = (port: number) =>
      new Promise<Server>((resolve) => {
        const created = createServer(
          (request, response) =>
            void response.writeHead(request.url === '/health' ? 204 : 404).end(),
        )
        created.listen(port, '127.0.0.1', () => resolve(created))
      })
    ends.push(() => server?.close())
    const shop = await start({ name: 'shop' })
    const front = await start({ name: 'front', connect: shop.url })
    server = await listen(0)
    const { port } = server.address() as AddressInfo
    const service = shop.services.register({
      name: 'web',
      namespace: 'shop',
      port,
      check: { http: '/health', everySeconds: 0.05 },
    })
    const isFound = async () => (await listed(front, 'shop')).length === 1
    await waitUntil('it is found', isFound)
    expect(await listed(front, 'shop')).toMatchObject([
      { name: 'web', port, targets: ['127.0.0.1'] },
    ])
    for (const [asked, meant] of [
      ['webb', 'web'],
      ['wbe.shop', 'web.shop'],
    ] as const) {
      const reason = expect.stringContaining(`; did you mean '${meant}'?`)
      expect(await front.explain.ask('service', asked)).toMatchObject({
        verdict: 'unknown',
        reason,
      })
    }
    server.closeAllConnections()
    await new Promise((resolve) => server?.close(resolve))
    await waitUntil('it is missed', async () => !(await isFound()))
    expect(await shop.explain.ask('service', 'web.shop')).toMatchObject({ verdict: 'unavailable' })
    server = await listen(port)
    await waitUntil('it is found again', isFound)
    service.setHealthy(false, 'it is being upgraded')
    await waitUntil('it is missed again', async () => !(await isFound()))
    service.setHealthy(true)
    await waitUntil('it is back', isFound)
    service.unregister()
    await waitUntil('it is removed', async () => !(await isFound()))
  })
})
