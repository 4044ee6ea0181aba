/** Tests which node of a fabric sends a problem to its channels. */
import { expect, it, onTestFinished } from 'vitest'
import type { Alert } from '../../../src/core/wire/index.ts'
import { waitUntil } from '../../../src/testing.ts'
import { addQueue } from '../../support/add-queue.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import { httpSink } from './http-sink.ts'
import { createTimeLapse } from './time-lapse.ts'

it("lists another node's problem as an alert, and sends it only with `problems: all`", async () => {
  await using ownSink = await httpSink()
  await using allSink = await httpSink()
  const env = createTimeLapse(10)
  const start = async (settings: object) => {
    const started = await startMonitored({ port: 0, gossipInterval: 1, ...settings }, () => {}, {
      env,
    })
    onTestFinished(() => started.stop())
    return started
  }
  const { node } = await start({ enableDefaultQueue: true })
  const watcher = (url: string, problems: string) =>
    start({
      peers: [node.url],
      alerting: {
        problems,
        channels: [{ channel_id: 'hook', backend: 'webhook', config: { webhook_url: url } }],
        routing_rules: [{ rule_id: 'all', target_channels: ['hook'] }],
      },
    })
  const own = await watcher(ownSink.url, 'own')
  await watcher(allSink.url, 'all')
  const isOfQueue = ({ text }: { readonly text: string }) => text.includes('"queue_full"')
  const listed = async (): Promise<Alert | undefined> =>
    (await own.json('/alerts')).body.active_alerts.find(
      ({ metric_name: metric }: Alert) => metric === 'queue_full',
    )

  await addQueue(node, 'mails', { maxSize: 2 })
  for (const mail of [1, 2, 3]) await node.send('mails', mail).catch(() => {})
  const alert = await waitUntil('the alert', listed)
  await waitUntil('the webhook', async () => allSink.posted.find(isOfQueue))
  await new Promise<void>((resolve) => env.timers.after(20_000, resolve))
  expect(ownSink.posted.filter(isOfQueue)).toEqual([])

  const body = JSON.stringify({ alert_id: alert.alert_id, note: 'on it' })
  expect((await own.json('/alerts/acknowledge', { method: 'POST', body })).status).toBe(200)
  expect(await listed()).toBeUndefined()
  expect(JSON.stringify((await own.json('/mgmt/v1/problems')).body)).toContain('"note":"on it"')
})
