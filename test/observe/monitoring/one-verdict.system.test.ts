/** Looks at one fault through every path that judges the health of a node. */
import { expect, it, onTestFinished } from 'vitest'
import type { Alert } from '../../../src/core/wire/index.ts'
import { waitUntil } from '../../../src/testing.ts'
import { addQueue } from '../../support/add-queue.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { httpSink } from './http-sink.ts'
import { createTimeLapse } from './time-lapse.ts'

async function statuses({ get, json }: MonitoredNode): Promise<Set<string>> {
  const body = async (path: string) => (await json(path)).body
  const exposition = await (await get('/metrics/prometheus')).text()
  return new Set([
    (await body('/mgmt/v1/health')).fabric.status,
    (await body('/health')).federation_health.overall_status,
    (await body('/health/summary')).health_summary.overall.status,
    (await body('/health/clusters')).clusters.oak.status,
    (await body('/health/clusters/oak')).cluster.status,
    (await body('/metrics')).federation_metrics.overall_health.status,
    (await body('/metrics/unified')).unified_metrics.overall_health.status,
    (await body('/topology')).topology.clusters.oak.status,
    /^mpreg_health_status\{.*status="(\w+)".*\} 1$/m.exec(exposition)?.[1],
  ])
}

it('reports a full queue on every health path, as an alert and to a channel, while probes pass', async () => {
  await using sink = await httpSink()
  const alerting = {
    channels: [{ channel_id: 'hook', backend: 'webhook', config: { webhook_url: sink.url } }],
    routing_rules: [{ rule_id: 'all', target_channels: ['hook'] }],
  }
  const monitored = await startMonitored(
    { port: 0, clusterId: 'oak', enableDefaultQueue: true, alerting },
    () => {},
    { env: createTimeLapse(10) },
  )
  onTestFinished(() => monitored.stop())
  const { get, json, node, url } = monitored
  const queueAlerts = async (): Promise<Alert[]> =>
    (await json('/alerts')).body.active_alerts.filter(({ message }: Alert) =>
      message.includes("'mails'"),
    )
  expect(await statuses(monitored)).toEqual(new Set(['healthy']))

  await addQueue(node, 'mails', { maxSize: 2 })
  for (const mail of [1, 2, 3]) await node.send('mails', mail).catch(() => {})
  const alert = await waitUntil('a critical alert', async () =>
    (await queueAlerts()).find(({ severity }) => severity === 'critical'),
  )
  expect(await statuses(monitored)).toEqual(new Set(['critical']))
  expect((await json('/health')).body.federation_health.health_score).toBeLessThan(0.6)
  for (const path of ['/health', '/livez', '/readyz']) expect((await get(path)).status).toBe(200)
  expect((await mpreg(['monitor', 'status', '--url', url])).stdout).toMatch(
    /critical.*score=0\.[0-5].*is full, and rejects.*mpreg doctor/s,
  )
  expect((await mpreg(['doctor', '--url', url])).stdout).toMatch(/critical[\s\S]*'mails'/i)
  await waitUntil('the webhook', async () =>
    sink.posted.find(({ text }) => text.includes(alert.alert_id)),
  )

  node.consume('mails', () => {})
  await waitUntil(
    'the end of the alert',
    async () => (await queueAlerts()).length === 0 || undefined,
  )
  await waitUntil('one healthy verdict', async () => {
    const all = await statuses(monitored)
    return (all.size === 1 && all.has('healthy')) || undefined
  })
})

it('reports a problem that is a warning as degraded on every health path', async () => {
  const monitored = await startMonitored({ port: 0, clusterId: 'oak' }, (node) => {
    node.register('quote', () => Promise.reject(new Error('no rates')))
  })
  onTestFinished(() => monitored.stop())
  const { json, node } = monitored
  for (let calls = 0; calls < 4; calls++) await node.call('quote').catch(() => {})
  await waitUntil('a degraded cluster', async () => {
    const { degraded_clusters: degraded } = (await json('/health')).body.federation_health
    return degraded === 1 || undefined
  })
  expect(await statuses(monitored)).toEqual(new Set(['degraded']))
  expect((await json('/health/summary')).body.health_summary.cluster_counts.degraded).toBe(1)
})
