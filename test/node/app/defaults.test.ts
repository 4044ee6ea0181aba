/** The option `defaults` is accepted with one value, and has no effect. */
import { expect, expectTypeOf, it, onTestFinished } from 'vitest'
import {
  connect,
  createNode,
  type Defaults,
  defineContract,
  type TypedNode,
} from '../../../src/index.ts'
import { createNextNode } from '../../../src/next.ts'
import { QUIET } from '../web/web-world.ts'

it("accepts '0.8' and the type Defaults", async () => {
  const contract = defineContract({})
  const node = await createNode({ ...QUIET, defaults: '0.8' }, { contract })
  onTestFinished(() => node.stop())
  await node.start()
  const client = await connect({ url: node.url, defaults: '0.8' })
  onTestFinished(() => client.close())
  expect(await client.call('echo', 1)).toBe(1)
  expectTypeOf(node).toExtend<TypedNode<typeof contract & Defaults>>()
})

it.for(['0.5', '0.7', 0.8] as never[])('refuses %j with the upgrade step', async (defaults) => {
  await expect(createNode({ defaults })).rejects.toThrow(/defaults.*on mpreg 0\.8\.0/s)
  expect(() => createNextNode({ settings: { defaults } })).toThrow(/defaults.*on mpreg 0\.8\.0/s)
  await expect(connect({ url: 'ws://127.0.0.1:1', defaults })).rejects.toThrow(
    /defaults.*on mpreg 0\.8\.0/s,
  )
})
