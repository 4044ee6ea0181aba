import { expect, it } from 'vitest'
import { flooded } from './flood.ts'

const MIB = 1024 * 1024

it('a gateway counts malformed queries, keeps none of them in memory, and keeps working', async () => {
  const { grownBytes, latenciesMs, unreadable } = await flooded(5_000, 20)
  expect(unreadable).toBeGreaterThan(4_000)
  expect(grownBytes).toBeLessThan(5 * MIB)
  expect(latenciesMs.length).toBeGreaterThan(0)
})
