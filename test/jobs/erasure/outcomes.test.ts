/** Erasures that find nothing, or that take long. */
import { assert, expect, it, vi } from 'vitest'
import { queueSystem } from '../../../src/jobs/server/system.ts'
import type { Tags } from '../../../src/jobs/wire/index.ts'
import { setUp } from '../workflows/sim-world.ts'

it.each(['submit', 'send'] as const)(
  'refuses a misspelt tag name if the work of %s has the right one',
  async (method) => {
    const { fabric, node } = await setUp()
    await fabric.settle(node.declareQueue('mails'))
    await fabric.settle<unknown>(node[method]('mails', 0, { tags: { customer: 'a' } }))
    for (const name of ['customerId', 'custmer', 'Customer'])
      for (const dryRun of [true, false])
        await expect(
          fabric.settle(node.erase({ tags: { [name]: 'a' } }, { dryRun })),
        ).rejects.toThrow('there is work with the tags customer=a')
    for (const tags of [{ order: 'a' }, { customerId: 'b' }, { customer: 'b' }] as Tags[])
      expect(await fabric.settle(node.erase({ tags }))).toMatchObject({ jobs: 0, messages: 0 })
  },
)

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
