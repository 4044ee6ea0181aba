/** What `erase` and the options for tags say about the mistakes of a first attempt. */
import { expect, it } from 'vitest'
import { setUp } from '../workflows/sim-world.ts'

const tags = { customer: 'c-17' }

it.each([
  [{ tags, dryRun: true }, "'dryRun' belongs in the second argument"],
  [{ tags, workflow: 'order' }, 'exactly one of'],
  [{ tags: {} }, 'at least one tag'],
  [{ tags: { tenant: 'acme', customer: 17 } }, 'values are all non-empty strings'],
  [{ tags: { customer: undefined } }, 'values are all non-empty strings'],
  [{ tags: 'customer=c-17' }, 'got "customer=c-17"'],
])('erase says what is wrong with %o', async (target, text) => {
  const { fabric, node } = await setUp()
  await expect(fabric.settle(node.erase(target as never))).rejects.toThrow(text)
})

it('a list blames the name of an unknown filter, and not its value', async () => {
  const { fabric, node } = await setUp()
  await fabric.settle(node.declareQueue('workflow.order'))
  await expect(fabric.settle(node.workflows.list({ tag: tags } as never))).rejects.toThrow(
    "the name of the filter 'tag' must be one of",
  )
})
