/**
 * Tests the dashboard pages of systems, as served by a node that has none of those systems itself.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { MANAGEMENT_ROOT, type SystemPage, type SystemRow } from '../../../src/core/wire/index.ts'
import type { SettingsInput } from '../../../src/index.ts'
import { waitUntil } from '../../../src/testing.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'

const read = async (node: MonitoredNode, path: string) =>
  (await node.json(MANAGEMENT_ROOT + path)).body
const rowsOf = async (node: MonitoredNode, type: string): Promise<readonly SystemRow[]> =>
  (await read(node, `/catalog?type=${type}`))[type]
/** Returns the matching rows as soon as there are `count` of them. */
const shown = (
  node: MonitoredNode,
  type: string,
  count: number,
  isLike: (row: SystemRow) => boolean = () => true,
) =>
  waitUntil(`${type} are shown`, async () => {
    const found = (await rowsOf(node, type)).filter(isLike)
    return found.length === count && found
  })

describe('a node that is asked about the systems of other nodes', () => {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-pages-'))
  const door = createServer((socket) => socket.destroy())
  let front: MonitoredNode
  let back: MonitoredNode
  let beta: MonitoredNode
  let port: number
  let silentPort: number

  beforeAll(async () => {
    const list = join(folder, 'clusters.json')
    const [own = 0, silent = 0] = await freePorts(2)
    silentPort = silent
    await new Promise<void>((resolve) => door.listen(0, '127.0.0.1', resolve))
    port = (door.address() as { port: number }).port
    front = await startMonitored({ name: 'front', clusterId: 'alpha' })
    beta = await startMonitored({ clusterId: 'beta' })
    writeFileSync(
      list,
      JSON.stringify({
        clusters: [{ cluster_id: 'beta', server_url: beta.node.url, bridge_url: beta.node.url }],
      }),
    )
    back = await startMonitored(
      {
        ...{ name: 'back', clusterId: 'alpha', port: own, peers: [front.node.url] },
        ...{
          dnsGatewayEnabled: true,
          enableLedger: true,
          enableProposals: true,
          coordinationMembers: [`ws://127.0.0.1:${own}`],
        },
        persistenceConfig: { mode: 'sqlite', dataDir: folder },
        autoDiscovery: {
          backends: [{ protocol: 'static_config', configPath: list }],
        } as SettingsInput['autoDiscovery'],
      },
      (node) => {
        node.services.register({
          name: 'web',
          namespace: 'shop',
          port,
          check: { everySeconds: 0.2 },
        })
        node.services.register({
          name: 'search',
          namespace: 'shop',
          port: silentPort,
          check: { everySeconds: 0.2 },
        })
      },
    )
  })
  afterAll(async () => {
    await Promise.all([front, back, beta].map((node) => node?.stop()))
    door.close()
    rmSync(folder, { recursive: true })
  })

  it('knows which pages exist, and whether any node uses each system', async () => {
    const pages = await waitUntil('the other node is known', async () => {
      const { systems } = (await read(front, '/systems')) as {
        readonly systems: readonly SystemPage[]
      }
      return systems.find(({ path }) => path === 'coordination')?.in_use === true && systems
    })
    expect(pages.filter((page) => page.in_use).map(({ path }) => path)).toEqual([
      'services',
      'sources',
      'proposals',
      'coordination',
      'ledger',
    ])
    expect(pages.find(({ path }) => path === 'cache')).toMatchObject({
      in_use: false,
      where_none: expect.stringContaining('--enable-cache'),
    })
  })

  it('shows services as found or excluded, each with the reason and since when', async () => {
    const [found] = await shown(front, 'services', 1, ({ mark }) => mark === 'ok')
    expect(found).toMatchObject({
      name: 'web.shop',
      state: 'found',
      targets: [`127.0.0.1:${port}`],
      node_id: back.node.url,
    })
    // Waits until the front node has learned of the problem.
    const [out] = await shown(front, 'services', 1, ({ mark }) => mark === 'warning')
    expect(out).toMatchObject({
      name: 'search.shop',
      state: expect.stringMatching(/^left out: port \d+ does not answer/),
      node_id: back.node.url,
    })
    expect(out?.since).toBeLessThanOrEqual(Date.now() / 1000)
    const [gateway] = await shown(front, 'dns_gateways', 1)
    expect(gateway).toMatchObject({
      name: 'back',
      zones: ['mpreg'],
      questions: 0,
      state: expect.stringContaining('answers on'),
    })
  })

  it('shows the discovery sources of nodes, and why a discovered node is not a neighbour', async () => {
    const [source] = await shown(front, 'discovery_sources', 1, ({ mark }) => mark === 'ok')
    expect(source).toMatchObject({
      state: 'answers',
      listed: 1,
      errors: 0,
      answered_at: expect.any(Number),
    })
    const [found] = await shown(front, 'found_nodes', 1)
    expect(found).toMatchObject({
      name: 'beta',
      address: beta.node.url,
      state: expect.stringContaining('does not allow its cluster'),
    })
  })

  it('shows each proposal once, with its votes', async () => {
    back.node.proposals?.judge('colour', () => true)
    await back.node.proposals?.propose('colour', 'blue').ended
    const [proposal] = await shown(front, 'proposals', 1)
    expect(proposal).toMatchObject({
      name: 'colour',
      state: 'agreed',
      value: '"blue"',
      votes_for: [back.node.url],
      proposed_by: back.node.url,
    })
  })

  it('shows the leader, lock holders and waiters, and everything about shared settings except their values', async () => {
    const { coordination } = back.node
    const lock = await coordination?.lock('nightly')
    const next = coordination?.lock('nightly')
    await coordination?.set('shop/password', 'swordfish')
    await coordination?.set('shop/limit', 5)
    const [member] = await shown(front, 'coordination_members', 1, ({ mark }) => mark === 'ok')
    expect(member).toMatchObject({
      name: 'back',
      state: 'leads',
      since: expect.any(Number),
      term: expect.any(Number),
    })
    const [held] = await shown(front, 'locks', 1, ({ waiting }) => waiting === 1)
    expect(held).toMatchObject({
      name: 'nightly',
      held_by: [expect.any(String)],
      next: expect.any(String),
    })
    const [settings] = await shown(front, 'shared_settings', 1)
    expect(settings).toMatchObject({ name: 'shop/', keys: 2 })
    expect(JSON.stringify(settings)).not.toContain('swordfish')
    await lock?.release()
    await (await next)?.release()
  })

  it('shows ledgers, with open votes and pending work', async () => {
    const { ledger } = back.node
    const votes = ledger?.govern({
      id: 'council',
      name: 'Council',
      description: 'Decides',
      config: { voting_period_seconds: 0.5 },
    })
    await votes?.addMember({ member_id: 'ada', voting_power: 1, token_balance: 100 })
    const proposal = await votes?.propose('ada', { title: 'Paint', description: 'Blue' })
    await votes?.vote('ada', proposal?.proposal_id as string, 'for')
    const [kept] = await shown(front, 'ledgers', 1, ({ blocks }) => blocks === 4)
    expect(kept).toMatchObject({
      name: 'back',
      mark: 'ok',
      state: 'takes records',
      chain: 'alpha/back',
      size_bytes: expect.any(Number),
    })
    expect(kept?.checked_at).toBeLessThanOrEqual(Date.now() / 1000)
    expect(await shown(front, 'organisations', 1)).toMatchObject([{ name: 'council', members: 1 }])
    const [late] = await shown(front, 'ledger_votes', 1, ({ mark }) => mark === 'warning')
    expect(late).toMatchObject({
      name: 'Paint',
      state: 'ended, but not counted yet: 1 for and 0 against',
      organisation: 'council',
    })
  })

  it('charts the metrics of a system across all nodes that have it', async () => {
    const { systems } = (await read(front, '/systems')) as {
      readonly systems: readonly SystemPage[]
    }
    const metric = systems.find(({ name }) => name === 'coordination')?.charts[0]?.metric as string
    const { series } = await waitUntil('there are numbers', async () => {
      const { timeline } = await read(
        front,
        `/metrics/timeline?scope=system:coordination&metric=${metric}&last=60`,
      )
      return timeline?.series[metric].some((value: number | null) => Number(value) > 0) && timeline
    })
    expect(Object.keys(series)).toEqual([metric])
  })
})

describe('a cluster that uses a hub', () => {
  it('sees the hub, the clusters that use it, and troubled clusters with their recovery steps', async () => {
    const [hubPort = 0, silentPort = 0] = await freePorts(2)
    const fabricHubs = [`ws://127.0.0.1:${hubPort}`]
    const hub = await startMonitored({
      name: 'hub',
      clusterId: 'core',
      port: hubPort,
      federationConfig: { federationMode: 'permissive_bridging' },
      fabricHubs,
    })
    const leaf = await startMonitored({
      name: 'leaf',
      clusterId: 'oslo',
      federationConfig: { federationMode: 'permissive_bridging' },
      fabricHubs,
      peers: [`ws://127.0.0.1:${silentPort}`],
    })
    const [row] = await shown(leaf, 'hubs', 1, ({ clusters }) => clusters === 1)
    expect(row).toMatchObject({
      name: 'hub',
      state: 'reaches all other hubs',
      nodes: 1,
      takeovers: 0,
    })
    const [use] = await shown(leaf, 'hub_clusters', 1)
    expect(use).toMatchObject({
      name: 'oslo',
      state: 'first choice',
      node_id: hub.node.url,
      nodes: 1,
    })
    // On a slow machine, the hub may also have been in trouble.
    const silent = `ws://127.0.0.1:${silentPort}`
    const [trouble] = await shown(leaf, 'recoveries', 1, ({ name }) => name === silent)
    expect(trouble).toMatchObject({
      remedy: expect.stringMatching(/dials again|retries/),
      node_id: leaf.node.url,
    })
    const { resolution } = await read(leaf, `/routes/resolve?recovery=${silent}`)
    expect(resolution.evidence.map(({ what }: { readonly what: string }) => what)).toEqual(
      expect.arrayContaining(['failed', 'next', 'tried']),
    )
    await Promise.all([hub.stop(), leaf.stop()])
  })
})
