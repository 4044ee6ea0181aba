/** A delivery of a match that has timed out decides nothing. */
import { expect, it, onTestFinished, vi } from 'vitest'
import { createNode } from '../../../src/index.ts'
import { TriggeredRuns } from '../../../src/jobs/server/events/triggered-runs.ts'
import { STORAGES } from '../../support/nodes.ts'

const QUIET = {
  host: '127.0.0.1',
  port: 0,
  logLevel: 'CRITICAL',
  monitoringEnabled: false,
} as const

it.each(STORAGES)('ignores the result of a delivery that has ended, in %s', async (_, create) => {
  const node = await createNode({ ...QUIET, ...(await create()) })
  onTestFinished(() => node.stop())
  await node.start()
  await node.workflow('w', (run) => run.waitFor('moved'), {
    on: { event: 'placed', key: 'order' },
    receives: { event: 'moved', match: 'user' },
  }).ready
  await (await node.events.send('placed', { order: 1, user: 1 })).effects()
  using signal = vi.spyOn(TriggeredRuns.prototype, 'signal')
  signal.mockImplementationOnce(async (_event, _runId, claim) => {
    const { consumer = '', id = '' } = claim ?? {}
    await node.queues?.get('mpreg.events')?.durably.reject(id, consumer, { delaySeconds: 0.1 })
    return []
  })
  const sent = await node.events.send('moved', { user: 1 })
  expect(await sent.effects()).toMatchObject([{ effect: 'signalled' }])
})
