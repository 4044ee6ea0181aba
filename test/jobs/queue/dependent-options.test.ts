/** An option that has an effect only together with another one is refused without it. */
import { expect, it } from 'vitest'
import { createTestFabric } from '../../../src/testing.ts'

it('refuses a window of deduplication in a queue that does not deduplicate', async () => {
  using fabric = await createTestFabric({ nodes: 1, seed: 1 })
  const node = fabric.node(0)
  const window = { deduplication_window_seconds: 60 }
  const update = (config: object) => fabric.call(0, 'queue_update', 'mails', config)
  await expect(
    fabric.settle(node.declareQueue('mails', { deduplicationWindowSeconds: 60 })),
  ).rejects.toThrow('enable_deduplication')
  await fabric.settle(node.declareQueue('mails'))
  await expect(update(window)).rejects.toThrow('enable_deduplication')
  await update({ ...window, enable_deduplication: false })
  await update({ enable_deduplication: true })
  await update({ deduplication_window_seconds: 90 })
  expect(node.queues?.get('mails')?.config.deduplication_window_seconds).toBe(90)
})

it('refuses a number of acknowledgements for a message without a quorum', async () => {
  using fabric = await createTestFabric({ nodes: 1, seed: 1 })
  const node = fabric.node(0)
  await fabric.settle(node.declareQueue('mails'))
  const options = { required_acknowledgments: 2 }
  const call = (fun: string, more = {}) =>
    node.callWith({ kwargs: { queue_name: 'mails', payload: 1, options, ...more } }, fun)
  const schedule = { schedule_name: 'daily', cron: '0 0 * * *' }
  const outcomes = await fabric.settle(
    Promise.allSettled([
      call('queue_send'),
      call('queue_job_submit'),
      call('queue_schedule', schedule),
      node.queues?.sendAnywhere('mails', 1, { options }),
      node.queues?.sendToClusters('mails', 1, { options }),
    ]),
  )
  const refused = { reason: { message: expect.stringContaining('quorum') } }
  expect(outcomes).toMatchObject(Array(5).fill(refused))
  await fabric.settle(call('queue_send', { delivery_guarantee: 'quorum' }))
  await fabric.settle(call('queue_schedule', { ...schedule, delivery_guarantee: 'quorum' }))
  await fabric.settle(call('queue_send', { options: { required_acknowledgments: 1 } }))
  expect(node.queues?.get('mails')?.statistics().current_queue_size).toBe(2)
})
