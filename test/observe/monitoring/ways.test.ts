/** Tests the routes between clusters, as operators read them from one node. */
import { afterEach, expect, it, vi } from 'vitest'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'

const running: MonitoredNode[] = []
afterEach(() => Promise.all(running.splice(0).map((one) => one.stop())))

async function start(clusterId: string, peers: readonly string[] = []): Promise<MonitoredNode> {
  const one = await startMonitored({
    clusterId,
    peers: [...peers],
    federationConfig: { federationMode: 'permissive_bridging' },
    fabricLinkStateMode: 'prefer',
  })
  running.push(one)
  return one
}

it('lists the route to each cluster, and which nodes report which links', async () => {
  const emea = await start('emea')
  const apac = await start('apac', [emea.node.url])
  await start('amer', [apac.node.url])
  const ask = async (path: string) => (await emea.json(`/mgmt/v1/${path}`)).body
  await vi.waitFor(
    async () => {
      const { routes } = await ask('routes')
      // The route may lead through another cluster, or over a link that was made in the meantime.
      expect(
        routes.map(({ path, to }: { path: readonly string[]; to: string }) => [to, path.at(-1)]),
      ).toEqual([
        ['amer', 'amer'],
        ['apac', 'apac'],
      ])
      const { entries, link_state: state } = await ask('link-state')
      expect(state.mode).toBe('prefer')
      expect(entries).toContainEqual(
        expect.objectContaining({
          origin: 'apac',
          creator: apac.node.url,
          neighbors: expect.arrayContaining([expect.objectContaining({ cluster_id: 'amer' })]),
        }),
      )
    },
    { timeout: 50_000, interval: 100 },
  )
  const { page, routes } = await ask('routes?destination=apac')
  expect([routes.length, page.total]).toEqual([1, 1])
  expect((await ask('link-state?area=north')).entries).toEqual([])
})
