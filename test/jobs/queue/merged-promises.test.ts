/** What a queue has promised about its messages still holds when it is merged into another. */
import { expect, it, onTestFinished } from 'vitest'
import { createTestFabric } from '../../../src/testing.ts'

/** Node 1 has the newer of two queues, and has yet to meet node 0. */
async function setUp() {
  const fabric = await createTestFabric({
    nodes: 2,
    seed: 1,
    start: false,
    settings: { enableDefaultQueue: true },
    encryption: { current: 'a', keys: { a: Buffer.alloc(32, 1).toString('base64') } },
  })
  onTestFinished(() => fabric.close())
  fabric.partition([0], [1])
  await fabric.start(0)
  await fabric.settle(fabric.node(0).declareQueue('q'))
  await fabric.advance(1_000)
  await fabric.start(1)
  await fabric.settle(fabric.node(1).declareQueue('q'))
  return fabric
}

it.each(['succeeds', 'fails'])('keeps a key behind a running message that %s', async (outcome) => {
  const fabric = await setUp()
  const node = fabric.node(1)
  const first = Promise.withResolvers<void>()
  const begun: unknown[] = []
  for (const name of ['a1', 'a2', 'b1'])
    await fabric.settle(node.send('q', name, { orderKey: name.charAt(0) }))
  const handle = ({ payload }: { payload: unknown }) =>
    begun.push(payload) === 1 ? first.promise : undefined
  node.consume('q', handle, { concurrency: 1 })
  fabric.node(0).consume('q', handle)
  await fabric.advance(1_000)
  expect(begun).toEqual(['a1'])

  fabric.heal()
  expect(await fabric.until(() => begun.includes('b1'), 120_000)).toBe(true)
  await fabric.advance(2_000)
  expect(begun).toEqual(['a1', 'b1'])

  if (outcome === 'fails') first.reject(new Error('try again'))
  else first.resolve()
  await fabric.advance(20_000)
  expect(begun.slice(2)).toEqual(outcome === 'fails' ? ['a1', 'a2'] : ['a2'])
})

it('still requires encryption if only the merged queue did', async () => {
  const fabric = await setUp()
  await fabric.settle(fabric.node(1).call('queue_update', 'q', { require_encryption: true }))
  fabric.heal()
  expect(await fabric.until(() => !fabric.node(1).queues?.get('q'), 120_000)).toBe(true)
  expect(fabric.node(0).queues?.get('q')?.config.require_encryption).toBe(true)
})
