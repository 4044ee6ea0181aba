/** Nodes start without any configured peers and find each other through external registries. */
import { afterEach, describe, expect, it } from 'vitest'
import type { SettingsInput } from '../../../src/index.ts'
import { waitUntil } from '../../../src/testing.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import {
  consulRegistry,
  dnsRegistry,
  fileRegistry,
  isSkipped,
  type Registry,
} from '../../support/registries.ts'

const ends: (() => unknown)[] = []
afterEach(async () => {
  for (const end of ends.splice(0).reverse()) await end()
})

async function started(settings: SettingsInput): Promise<MonitoredNode> {
  const node = await startMonitored(settings, (own) =>
    own.register(
      `at.${settings.name ?? settings.clusterId}`,
      () => settings.name ?? settings.clusterId,
    ),
  )
  ends.push(() => node.stop())
  return node
}
async function opened<R extends Registry>(open: () => Promise<R>): Promise<R> {
  const registry = await open()
  ends.push(() => registry.close())
  return registry
}

const portOf = ({ node }: MonitoredNode) => Number(new URL(node.url).port)
const linkedPeers = ({ node }: MonitoredNode) => node.snapshot().fabric?.peers.links.peers
const explained = async (node: MonitoredNode, name: string) =>
  (await node.json(`/explain/cluster?name=${name}`)).body.explanation
const allowing = (id: string): SettingsInput['federationConfig'] => ({
  federationMode: 'explicit_bridging',
  allowedForeignClusterIds: [id],
})

describe('nodes of one cluster', () => {
  it.skipIf(isSkipped(dnsRegistry))(
    'start alone when the DNS lists only running nodes, keep querying it, and merge',
    async () => {
      const { config, list } = await opened(dnsRegistry)
      const peers = [`dns+srv://_mpreg._tcp.shop.test?server=127.0.0.1:${config.resolverPort}`]
      const autoDiscovery = { backends: [config] } as SettingsInput['autoDiscovery']
      const nodes = [
        await started({ name: 'a', autoDiscovery }),
        await started({ name: 'b', peers }),
        await started({ name: 'c', peers }),
      ]
      expect(
        (await Promise.all(nodes.map((node) => node.get('/health/ready')))).map(
          ({ status }) => status,
        ),
      ).toEqual([200, 200, 200])
      await list(nodes.map(portOf))
      for (const { node } of nodes) {
        expect(
          await waitUntil('all are reached', () =>
            Promise.all(['a', 'b', 'c'].map((name) => node.call(`at.${name}`))).catch(() => false),
          ),
        ).toEqual(['a', 'b', 'c'])
      }
      // An empty list is a valid answer, and it closes no existing link.
      await list([])
      await waitUntil('nothing is listed', async () =>
        /mpreg_discovery_source_nodes\{.*\} 0/.test(
          await (await (nodes[0] as MonitoredNode).get('/metrics/prometheus')).text(),
        ),
      )
      expect(await nodes[0]?.node.call('at.c')).toBe('c')
    },
  )
})

describe('clusters', () => {
  it('link up when they register themselves and allow each other, and report where they found each other', async () => {
    const { config, consul } = await opened(consulRegistry)
    const autoDiscovery = {
      backends: [{ ...config, register: true } as const],
    } as SettingsInput['autoDiscovery']
    const alpha = await started({
      clusterId: 'alpha',
      autoDiscovery,
      federationConfig: allowing('beta'),
    })
    const beta = await started({
      clusterId: 'beta',
      autoDiscovery,
      mgmtEnabled: true,
      monitoringToken: 'operators-only',
      federationConfig: allowing('alpha'),
    })
    await waitUntil('beta is reached', () =>
      alpha.node.call('at.beta').then(
        () => true,
        () => false,
      ),
    )
    await waitUntil('alpha is reached', () =>
      beta.node.call('at.alpha').then(
        () => true,
        () => false,
      ),
    )
    expect(await explained(alpha, 'beta')).toMatchObject({
      verdict: 'linked',
      candidates: [{ id: beta.node.url, chosen: true }],
    })
    const listed = () => [...consul().services.keys()].sort()
    expect(listed()).toEqual(['alpha', 'beta'])
    const drain = async (enabled: boolean) => {
      const { status } = await beta.get(
        `/mgmt/v1/node/${encodeURIComponent(beta.node.url)}/${enabled ? 'drain' : 'undrain'}`,
        {
          method: 'POST',
          headers: { Authorization: 'Bearer operators-only' },
          body: JSON.stringify({ force: true }),
        },
      )
      expect(status).toBe(200)
    }
    await drain(true)
    await waitUntil('a drained node is not listed', () => listed().join() === 'alpha')
    await drain(false)
    await waitUntil('it is listed again', () => listed().join() === 'alpha,beta')
    await beta.node.stop()
    expect(listed()).toEqual(['alpha'])
  })

  it("are reported by the doctor when they are discovered but refused, along with which side's rule refused them", async () => {
    const { config, list } = await opened(fileRegistry)
    const strict = await started({ clusterId: 'strict' })
    await list([portOf(strict)])
    const autoDiscovery = { backends: [config] } as SettingsInput['autoDiscovery']
    const id = `cluster-${portOf(strict)}`
    const open = await started({
      clusterId: 'open',
      autoDiscovery,
      federationConfig: { federationMode: 'permissive_bridging' },
    })
    const closed = await started({ clusterId: 'closed', autoDiscovery })
    const facts = async (node: MonitoredNode) =>
      (await node.json('/diagnosis')).body.diagnosis.refused_clusters
    const refused = await waitUntil(
      'it is refused',
      async () => (await facts(open)).length > 0 && (await facts(open)),
    )
    expect(refused).toMatchObject([
      {
        url: strict.node.url,
        by_own_rules: false,
        reason: expect.stringContaining('cluster_id mismatch'),
      },
    ])
    await waitUntil('it is found', async () => (await facts(closed)).length > 0)
    expect(await facts(closed)).toMatchObject([{ cluster: id, by_own_rules: true }])
    expect(await explained(closed, id)).toMatchObject({
      verdict: 'refused',
      candidates: [{ reasons: [{ code: 'not_allowed' }] }],
    })
    expect(await explained(closed, `${id}x`)).toMatchObject({
      verdict: 'unknown',
      reason: expect.stringContaining(`did you mean '${id}'?`),
    })
    expect(linkedPeers(closed)).toBe(0)
  })
})
