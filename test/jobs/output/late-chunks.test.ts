import { expect, it, onTestFinished } from 'vitest'
import type { Job, QueuedMessage } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'

it.each([
  ['step', 'returned', 1],
  ['handler', 'returned', 1],
  ['step', 'thrown', 0],
  ['handler', 'thrown', 0],
])('chunks of a %s that has %s cause %i warnings', async (kind, outcome, count) => {
  const fabric = await createTestFabric({
    nodes: 1,
    seed: 1,
    settings: { enableDefaultQueue: true },
  })
  onTestFinished(() => fabric.close())
  const node = fabric.node(0)
  let writer: Pick<QueuedMessage, 'output'> | undefined
  const work = (given: typeof writer) => {
    writer = given
    if (outcome === 'thrown') throw new Error('broken')
  }
  node.workflow('chat', (run) => run.step('reply', work, { retries: 0 }), { onError() {} })
  await fabric.settle(node.declareQueue('chat', { maxRetries: 0 }))
  node.consume('chat', work, { onError() {} })
  await fabric.settle<Job>(
    kind === 'step' ? node.workflows.start('chat', null) : node.submit('chat', null),
  )
  await fabric.advance(1_000)
  for (const chunk of 'ab') await expect(writer?.output.write(chunk)).rejects.toThrow('had ended')
  expect(
    fabric.records(0).filter((record) => JSON.stringify(record).includes('chunks are lost')),
  ).toHaveLength(count)
})

it('keeps the output of a retry that begins in the millisecond of the last failure', async () => {
  const fabric = await createTestFabric({
    nodes: 1,
    seed: 1,
    settings: { enableDefaultQueue: true },
  })
  onTestFinished(() => fabric.close())
  const node = fabric.node(0)
  let tries = 0
  await fabric.settle(node.declareQueue('chat', { maxRetries: 1 }))
  const reply = async ({ output }: QueuedMessage) => {
    if (++tries <= 2) throw new Error('broken')
    await output.write('answer')
  }
  node.consume('chat', reply, { retryDelaySeconds: 0, onError() {} })
  const retried = async () => {
    const job = await node.submit('chat', null)
    await job.result().catch(() => job.retry())
    await job.result()
    const events: unknown[] = []
    for await (const event of job.output()) events.push(event)
    return events
  }
  expect(JSON.stringify(await fabric.settle(retried()))).toContain('answer')
  expect(tries).toBe(3)
})
