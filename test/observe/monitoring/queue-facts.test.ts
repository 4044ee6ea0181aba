import { expect, it, onTestFinished } from 'vitest'
import { startMonitored } from '../../support/monitored-node.ts'

it('reports the oldest message of a long queue, and its real number of deliveries', async () => {
  const { json, node, stop } = await startMonitored({ clusterId: 'shop', enableDefaultQueue: true })
  onTestFinished(stop)
  await node.call('queue_create', 'mails', { dead_letter_max_receives: 2 })
  const before = Date.now() / 1000
  for (let mail = 0; mail < 1_001; mail++) await node.call('queue_send', 'mails', mail)
  const { queue } = (await json('/mgmt/v1/queues/shop/mails')).body
  expect(queue).toMatchObject({ waiting: 1_001, deliveries_max: 2 })
  expect(queue.oldest_at).toBeGreaterThan(before - 1)
})
