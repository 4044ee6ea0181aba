/** Prometheus finds the nodes of a fabric through one URL. */
import { expect, it, onTestFinished } from 'vitest'
import { createVirtualEnv } from '../../../src/core/base/index.ts'
import type { Lifetime } from '../../../src/node/management/gaps/lifetimes.ts'
import {
  type ScrapedNodesDeps,
  scrapedNodes,
} from '../../../src/node/management/gaps/scraped-nodes.ts'
import { targetGroups } from '../../../src/observe/http-api/prometheus/targets.ts'
import { furtherMetricsRoutes } from '../../../src/observe/http-api/routes/metrics.ts'
import { startMonitored } from '../../support/monitored-node.ts'

const WAIT = { timeout: 30_000 }

it('lists the running nodes for a reader of the metrics', { timeout: 90_000 }, async () => {
  const tokens = { monitoringToken: 'm-5d07', monitoringReadToken: 'r-91c0' }
  const a = await startMonitored({
    name: 'a',
    clusterId: 'eu',
    ...tokens,
    monitoringLocalAccess: false,
    monitoringRequireToken: true,
  })
  const b = await startMonitored({ name: 'b', clusterId: 'eu', peers: [a.node.url] })
  onTestFinished(async () => void (await Promise.all([a.stop(), b.stop()])))
  const headers = { authorization: 'Bearer r-91c0' }
  const targets = async (query = '') => (await a.json(`/metrics/targets${query}`, { headers })).body
  const groups = Object.entries({ a, b }).map(([name, { url }]) => ({
    targets: [new URL(url).host],
    labels: { __scheme__: 'http', mpreg_node: name, mpreg_cluster: 'eu' },
  }))
  await expect.poll(() => targets(), WAIT).toEqual(groups)
  expect(await targets('?cluster=us,eu')).toEqual(groups)
  expect(await targets('?cluster=us')).toEqual([])
  expect((await a.get('/metrics/targets')).status).toBe(401)
  await b.stop()
  await expect.poll(() => targets(), WAIT).toEqual([groups[0]])
})

it.each([
  ['', ['eu']],
  ['cluster=,', ['eu']],
  ['cluster=us', ['us']],
  ['cluster=eu,us', ['eu', 'us']],
])('lists another cluster only if it is named: ?%s', async (query, listed) => {
  const views = {
    identity: () => ({ cluster_id: 'eu', node_id: 'ws://eu.test:7000' }),
    scrapedNodes: () => ['eu', 'us'].map((id) => ({ clusterId: id, url: `http://${id}.test` })),
  }
  const routes = furtherMetricsRoutes({ views } as never)
  const request = {
    query: Object.fromEntries(new URLSearchParams(query)),
    by: { address: '::1' },
  } as never
  const groups = await routes.find(({ path }) => path === '/metrics/targets')?.reply(request)
  expect(groups).toMatchObject(listed.map((id) => ({ targets: [`${id}.test`] })))
})

it('asks a distant node for its address, and lists it for an hour after it has failed', async () => {
  const env = createVirtualEnv({ seed: 1 })
  const far = { nodeId: 'ws://far.test:7000', since: 0 } as Lifetime
  const deps = {
    clock: env.clock,
    lifetimes: { all: () => [far], learnEarlier() {} },
    asking: { ask: async () => ({ monitoring_url: 'http://far.test:7001' }) },
  } as unknown as ScrapedNodesDeps
  await scrapedNodes(deps)
  far.end = { how: 'failed', at: env.clock.wall() }
  await env.advance(3_599_000)
  expect(await scrapedNodes(deps)).toMatchObject([{ url: 'http://far.test:7001' }])
  await env.advance(2_000)
  expect(await scrapedNodes(deps)).toEqual([])
})

it('lists only the addresses that the scraper can use, and each of them once', () => {
  const nodes = Object.entries({
    here: 'http://127.0.0.1:1',
    hidden: 'http://127.0.0.1:2',
    replaced: 'https://[2001:db8::1]:3',
    secure: 'https://[2001:db8::1]:3',
    damaged: 'no URL',
  }).map(([name, url]) => ({ name, url, nodeId: `ws://${name}.test:7000`, clusterId: 'eu' }))
  const seenFrom = (scraperAddress: string) =>
    targetGroups(nodes, { ownNodeId: 'ws://here.test:7000', scraperAddress }).map(
      ({ labels, targets }) => `${labels.mpreg_node} ${labels.__scheme__} ${targets}`,
    )
  expect(seenFrom('::1')).toEqual(['here http 127.0.0.1:1', 'secure https [2001:db8::1]:3'])
  expect(seenFrom('192.0.2.7')).toEqual(['secure https [2001:db8::1]:3'])
})
