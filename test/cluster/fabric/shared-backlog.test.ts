/**
 * Tests, in virtual time, that a new subscription gets the messages that it missed on other nodes.
 */
import { expect, it, onTestFinished } from 'vitest'
import { createTestFabric } from '../../../src/testing.ts'

it('a subscription with a backlog gets what was published on any node of the cluster, once and in order', async () => {
  const fabric = await createTestFabric({
    nodes: 3,
    seed: 5,
    settings: () => ({ gossipInterval: 0.5 }),
  })
  onTestFinished(() => fabric.close())
  const subscribe = async (index: number, backlogSeconds: number) => {
    const client = await fabric.client(index)
    const seen: unknown[] = []
    const receive = ({ payload }: { readonly payload: unknown }) => void seen.push(payload)
    await fabric.settle(client.subscribe('news.#', receive, { backlogSeconds }))
    return seen
  }
  fabric.node(0).publish('news.today', 1)
  fabric.node(0).publish('sports.today', 'another topic')
  await fabric.advance(1_000)
  // From here on, node 2 also keeps the messages.
  const early = await subscribe(2, 0)
  fabric.node(1).publish('news.today', 2)
  await fabric.advance(1_000)
  fabric.node(0).publish('news.today', 3)
  await fabric.advance(1_000)
  const late = await subscribe(1, 60)
  const without = await subscribe(1, 0)
  const short = await subscribe(1, 1)
  fabric.node(0).publish('news.today', 4)
  await fabric.advance(3_000)
  expect(early).toEqual([2, 3, 4])
  expect(late).toEqual([1, 2, 3, 4])
  expect(without).toEqual([4])
  expect(short.at(-1)).toBe(4)
  expect(short).not.toContain(1)
})
