/**
 * A monitored node works for 40 days of virtual time, which is longer than it keeps any history.
 * Its memory must stay under the ceiling of `docs/reference/deployment.md`, and must level off.
 *
 * A whole hour takes seconds to simulate. So on 39 days, the node works at the start of each hour,
 * and its wall clock skips the rest. It lives through every minute of the last day, which fills the
 * histories of minutes and seconds too.
 */
import { expect, it } from 'vitest'
import type { Client } from '../../../src/client.ts'
import { createTestFabric, type TestFabric } from '../../../src/testing.ts'

const MB = 1e6
const MINUTE_MS = 60_000
const HOUR_MS = 3_600_000
const CEILING_BYTES = 100 * MB
/** The longest history has 30 days, so whatever grows between these days has no bound. */
const [FULL_DAY, LAST_SKIPPED_DAY] = [32, 39]
const LATE_GROWTH_BYTES_MAX = 3 * MB
const WORKFLOWS = 10
const FUNCTIONS = 20

function memoryBytes(): number {
  globalThis.gc?.()
  globalThis.gc?.()
  const { arrayBuffers, heapUsed } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

function defineApplication(fabric: TestFabric): void {
  const node = fabric.node(0)
  for (let index = 0; index < FUNCTIONS; index++) node.register(`price${index}`, (n: number) => n)
  node.register('reserve', (order: number) => {
    throw new Error(`order ${order} is out of stock`)
  })
  for (let index = 0; index < WORKFLOWS; index++)
    node.workflow(`order${index}`, async (run, order: number) => {
      await run.step('price', () => node.call(`price${order % FUNCTIONS}`, order))
      await run.sleep('pack', 1_000)
      await run.step('tell', async () => void (await node.publish(`orders.${order}`, order)))
      return order
    })
}

/** Makes calls, of which some fail, and follows a run and its topic. */
async function placeOrder(client: Client, order: number): Promise<unknown> {
  const subscription = await client.subscribe(`orders.${order}`, () => {})
  const calls = Array.from({ length: 5 }, (_, call) => `price${(order + call) % FUNCTIONS}`)
  await Promise.all(calls.map((name) => client.call(name, order)))
  await Promise.allSettled([client.call('reserve', order), client.call(`unknown${order % 50}`)])
  const run = await client.workflows.start(`order${order % WORKFLOWS}`, order)
  const result = await run.result()
  await subscription.unsubscribe()
  return result
}

it('keeps its memory under the ceiling for 40 days', { timeout: 1_800_000 }, async () => {
  // A simulated node keeps its ended runs in memory, where a real one has them in its database.
  const settings = { defaults: '0.8', jobOutcomesMax: 100 } as const
  using fabric = await createTestFabric({ nodes: 1, seed: 1, monitored: true, settings })
  defineApplication(fabric)
  let orders = 0
  async function work(client: Client, count: number, ms: number): Promise<void> {
    const numbers = Array.from({ length: count }, () => orders++)
    const results = Promise.all(numbers.map((order) => placeOrder(client, order)))
    await fabric.advance(ms)
    expect(await fabric.settle(results)).toEqual(numbers)
  }
  await fabric.advance(MINUTE_MS)
  const atStart = memoryBytes()
  const growthByDay = [0]

  for (let day = 1; day <= LAST_SKIPPED_DAY; day++) {
    const client = await fabric.client(0)
    for (let hour = 0; hour < 24; hour++) {
      await work(client, 10, 12_000)
      // A skip also runs the node for four seconds.
      await fabric.skip(HOUR_MS - 14_000)
    }
    await fabric.settle(client.close())
    growthByDay.push(memoryBytes() - atStart)
  }
  const client = await fabric.client(0)
  for (let minute = 0; minute < 24 * 60; minute++) await work(client, 1, MINUTE_MS)
  growthByDay.push(memoryBytes() - atStart)
  const megabytes = growthByDay.map((bytes) => (bytes / MB).toFixed(1))
  console.log(`${orders} orders; growth in MB after each day: ${megabytes.join(' ')}`)

  expect(Math.max(...growthByDay)).toBeLessThan(CEILING_BYTES)
  const [full = 0, later = 0] = [growthByDay[FULL_DAY], growthByDay[LAST_SKIPPED_DAY]]
  expect(later - full).toBeLessThan(LATE_GROWTH_BYTES_MAX)
})
