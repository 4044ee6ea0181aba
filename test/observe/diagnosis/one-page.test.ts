/** What a webhook receives while one step of a workflow fails on a simulated node. */
import { expect, it, onTestFinished, vi } from 'vitest'
import { webhookBackend } from '../../../src/observe/diagnosis/channels/webhook.ts'
import { setUp } from '../../jobs/workflows/sim-world.ts'

async function notifications(): Promise<string[]> {
  const send = vi
    .spyOn(webhookBackend, 'send')
    .mockResolvedValue({ success: true, code: 200, message: null, retriable: false })
  onTestFinished(() => send.mockRestore())
  const config = { webhook_url: 'http://hook.test/' }
  const { fabric, node } = await setUp(
    {
      alerting: {
        channels: [{ channelId: 'hook', backend: 'webhook', config, sendResolved: true }],
        routingRules: [{ ruleId: 'all', targetChannels: ['hook'] }],
      },
    },
    1,
    true,
  )
  let isBroken = false
  node.workflow('permit', (run) =>
    run.step('encode', () => (isBroken ? Promise.reject(new Error('out of cards')) : 1)),
  )
  const stop = fabric
    .env(0)
    .timers.every(1_000, () => void node.workflows.start('permit', 1).catch(() => {}))
  await fabric.advance(100_000)
  isBroken = true
  await fabric.advance(90_000)
  isBroken = false
  await fabric.advance(400_000)
  stop()
  return send.mock.calls.map(
    ([{ action, alert }]) => `${action} ${alert.severity} ${alert.metric_name}`,
  )
}

it('sends a failing step once, and again only when it becomes critical', async () => {
  expect(await notifications()).toEqual([
    'trigger warning queue_dead_letters',
    'trigger critical work_failing',
    'resolve warning queue_dead_letters',
    'resolve critical work_failing',
  ])
})
