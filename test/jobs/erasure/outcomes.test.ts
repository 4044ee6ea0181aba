/** Erasures that find nothing, or that take long. */
import { assert, expect, it, vi } from 'vitest'
import { queueSystem } from '../../../src/jobs/server/system.ts'
import { EvidenceEraser } from '../../../src/node/management/evidence/evidence-eraser.ts'
import { setUp } from '../workflows/sim-world.ts'

it('finds nothing by a tag whose value other work has under a similar name', async () => {
  const { fabric, node } = await setUp()
  await fabric.settle(node.declareQueue('mails'))
  await fabric.settle(node.submit('mails', 0, { tags: { orderId: '42' } }))
  expect(await fabric.settle(node.erase({ tags: { userId: '42' } }))).toMatchObject({ jobs: 0 })
})

it('warns once of a tag name that matches nothing, but not of a customer without work', async () => {
  const { fabric, node, warnings } = await setUp()
  await fabric.settle(node.declareQueue('mails'))
  await fabric.settle(node.submit('mails', 0, { tags: { customer: 'a' } }))
  for (const name of ['buyer', 'customer'])
    for (const value of ['a', 'b']) await fabric.settle(node.erase({ tags: { [name]: value } }))
  expect(warnings().filter((text) => text.includes('has found nothing'))).toEqual([
    expect.stringContaining("started with 'buyer' in its option tags"),
  ])
})

it('waits for another node that needs minutes to clean its file', async () => {
  const { fabric, node, pause } = await setUp({ enableDefaultQueue: true }, 2)
  await fabric.settle(fabric.node(1).declareQueue('mails'))
  const host = fabric.node(1).system(queueSystem)?.erasures.host
  assert.isDefined(host)
  using rewrite = vi.spyOn(host, 'rewriteFiles').mockImplementation(() => pause(100_000, 1))
  await fabric.settle(node.erase({ tags: { customer: 'a' } }), 200_000)
  expect(rewrite).toHaveResolvedTimes(1)
})

it.each(['survey', 'erase'] as const)(
  'rejects while a node cannot %s its evidence',
  async (method) => {
    const { fabric, node, warnings } = await setUp({ enableDefaultQueue: true }, 2, true)
    const tags = { customer: 'a' }
    await fabric.settle(node.declareQueue('mails', { maxRetries: 0 }))
    node.consume('mails', () => Promise.reject(new Error('no delivery to Ada')), { onError() {} })
    if (method === 'erase') {
      const job = await fabric.settle(node.submit('mails', 0, { tags }))
      await expect(fabric.settle(job.result())).rejects.toThrow('Ada')
    }
    // The node that erases reads its own evidence first.
    const works = EvidenceEraser.prototype[method]
    let own: EvidenceEraser | undefined
    let isBroken = true
    using _ = vi.spyOn(EvidenceEraser.prototype, method).mockImplementation(function (
      this: EvidenceEraser,
      given: unknown,
    ) {
      own ??= this
      if (isBroken && this !== own) return Promise.reject(new Error('disk I/O error'))
      return Reflect.apply(works, this, [given])
    })
    await expect(fabric.settle(node.erase({ tags }))).rejects.toMatchObject({
      name: 'ErasureIncompleteError',
      message: expect.stringContaining(`node ${fabric.node(1).url} may still have its errors`),
    })
    const retries = () => warnings().filter((text) => text.includes('is not complete')).length
    await fabric.advance(40_000)
    expect(retries()).toBe(1)
    isBroken = false
    await fabric.advance(70_000)
    expect(retries()).toBe(1)
    await fabric.settle(node.erase({ tags }))
  },
)
