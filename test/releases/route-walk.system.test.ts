/** A node of an earlier release relays calls, but cannot say what it would do with one. */
import { expect, it, vi } from 'vitest'
import * as present from '../../src/index.ts'
import { startNode } from '../support/nodes.ts'
import { buildRelease } from './releases.ts'

const PATIENCE = { timeout: 100_000, interval: 500 }

it.each(['0.1.0', '0.6.0'])(
  'follows a route as far as a node of release %s',
  async (version) => {
    const released: typeof present = await import(buildRelease(version).module('index.js'))
    const start = (
      release: typeof present,
      clusterId: string,
      neighbors: string[],
      peers: string[],
    ) =>
      startNode(release, {
        clusterId,
        peers,
        monitoringEnabled: true,
        monitoringPort: 0,
        gossipInterval: 0.25,
        fabricRouteAnnounceIntervalSeconds: 1,
        federationConfig: {
          federationMode: 'explicit_bridging',
          explicitBridges: neighbors.map((remoteClusterId) => ({ remoteClusterId })),
          allowedForeignClusterIds: [...'abcd'].filter((other) => other !== clusterId),
        },
      })
    const a = await start(present, 'a', ['b'], [])
    const b = await start(present, 'b', ['a', 'c'], [a.url])
    const c = await start(released, 'c', ['b', 'd'], [b.url])
    const d = await start(present, 'd', ['c'], [c.url])
    const walk = {
      outcome: 'unseen',
      hops: [{ node_id: a.url }, { node_id: b.url }],
      at: { node_id: c.url },
      summary: expect.stringMatching(/only as far as .* older release/),
    }
    const explain = () => a.explain.ask('route', 'd')
    await vi.waitFor(
      async () => expect(await explain()).toMatchObject({ verdict: 'routed', walk }),
      PATIENCE,
    )
    await d.stop()
    await vi.waitUntil(() => a.explain.route('d').verdict !== 'routed', PATIENCE)
    await vi.waitFor(async () => expect(await explain()).toMatchObject({ walk }), PATIENCE)
  },
  300_000,
)
