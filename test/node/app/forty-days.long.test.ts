/**
 * A monitored node with storage works for 40 days of virtual time, which is longer than it keeps
 * any history. Its memory must stay under the ceiling of `docs/reference/deployment.md`, and must
 * level off.
 *
 * Memory can grow with the work, with the date, or with the ticks of timers. A whole hour takes
 * seconds to simulate, so the node works at the start of each hour, and its wall clock skips the
 * rest. That shows the first two kinds. It then lives through every second of some further hours,
 * which shows the third.
 */
import { expect, it } from 'vitest'
import type { Client } from '../../../src/client.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { defineShop, outcomesOf, placeOrder } from './forty-days-shop.ts'
import { heapWithoutDisk } from './heap-without-disk.ts'

const MB = 1e6
const MINUTE_MS = 60_000
const HOUR_MS = 3_600_000
const CEILING_BYTES = 100 * MB
const ORDERS_PER_HOUR = 12
const LATE_GROWTH_BYTES_MAX = 3 * MB

it('keeps its memory under the ceiling for 40 days', { timeout: 1_800_000 }, async () => {
  using fabric = await createTestFabric({
    ...{ nodes: 1, seed: 1, monitored: true, log: () => {} },
    settings: {
      ...{ enableDefaultCache: true, persistenceConfig: { mode: 'memory' } },
      // The application's own data has limits of its own, and is no part of the ceiling.
      ...{ jobOutcomesMax: 100, pubsubBacklogBytesMax: MB },
    },
  })
  await fabric.settle(defineShop(fabric.node(0)))
  let orders = 0
  async function work(client: Client, count: number, ms: number): Promise<void> {
    const numbers = Array.from({ length: count }, () => orders++)
    const outcomes = Promise.all(numbers.map((order) => placeOrder(client, order)))
    await fabric.advance(ms)
    expect(await fabric.settle(outcomes)).toEqual(numbers.map(outcomesOf))
  }
  // At its first entry, the cache reserves the address space of its tables.
  await fabric.settle(fabric.node(0).cache.put('profile:first', 0))
  await fabric.advance(MINUTE_MS)
  const atStart = await heapWithoutDisk()
  async function growth(): Promise<number> {
    const { bytes, diskBytes } = await heapWithoutDisk()
    const [grown, disk] = [bytes - atStart.bytes, diskBytes].map((one) => (one / MB).toFixed(1))
    console.log(`after ${orders} orders, the node has grown by ${grown} MB, beside ${disk} on disk`)
    expect(diskBytes).toBeGreaterThan(MB)
    expect(bytes - atStart.bytes).toBeLessThan(CEILING_BYTES)
    return bytes
  }
  async function afterDays(days: number): Promise<number> {
    for (let day = 0; day < days; day++) {
      const client = await fabric.client(0)
      for (let hour = 0; hour < 24; hour++) {
        await work(client, ORDERS_PER_HOUR, 12_000)
        // A skip also runs the node for four seconds.
        await fabric.skip(HOUR_MS - 14_000)
      }
      await fabric.settle(client.close())
    }
    return growth()
  }
  async function afterWholeHours(hours: number): Promise<number> {
    const client = await fabric.client(0)
    for (let minute = 0; minute < 60 * hours; minute++) await work(client, 1, MINUTE_MS)
    await fabric.settle(client.close())
    return growth()
  }

  // The longest history has 30 days, so whatever grows in the last week has no bound.
  const days = [await afterDays(33), await afterDays(7)] as const
  const hours = [await afterWholeHours(3), await afterWholeHours(5)] as const
  expect(fabric.problems(0).map(({ code }) => code)).toContain('function_failing')
  expect(days[1] - days[0]).toBeLessThan(LATE_GROWTH_BYTES_MAX)
  expect(hours[1] - hours[0]).toBeLessThan(LATE_GROWTH_BYTES_MAX)
})
