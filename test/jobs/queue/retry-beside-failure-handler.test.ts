import { expect, it, onTestFinished } from 'vitest'
import { createNode } from '../../../src/index.ts'

it('keeps a retry that comes just as the failure of its job is settled', async () => {
  const node = await createNode({ port: 0, monitoringEnabled: false, logLevel: 'CRITICAL' })
  await node.start()
  onTestFinished(() => node.stop())
  await node.declareQueue('mails', { maxRetries: 0 })
  const ask = (fun: string, kwargs: object) =>
    node.callWith({ kwargs: { queue_name: 'mails', ...kwargs } }, fun)
  const mended = new Set<string>()
  const send = (id: string) => mended.has(id) || Promise.reject(new Error('down'))
  node.consume('mails', ({ messageId }) => send(messageId), { onError() {} })
  await ask('queue_job_take_failure', {})

  // Both requests take some microtasks, so these offsets try each way in which they can overlap.
  const lost: number[] = []
  for (let offset = -20; offset < 60; offset++) {
    const job = await node.submit('mails', null)
    await expect(job.result()).rejects.toThrow('down')
    const { failure } = (await ask('queue_job_take_failure', {})) as {
      failure: { receipt: unknown }
    }
    mended.add(job.id)
    const after = async (microtasks: number, request: () => Promise<unknown>) => {
      for (let left = microtasks; left > 0; left--) await undefined
      return request()
    }
    const settling = { job_id: job.id, receipt: failure.receipt, is_handled: true }
    await Promise.all([
      after(offset, () => ask('queue_job_settle_failure', settling)),
      after(-offset, () => ask('queue_job_retry', { job_id: job.id })),
    ])
    await job.result().catch(() => lost.push(offset))
  }
  expect(lost).toEqual([])
})
