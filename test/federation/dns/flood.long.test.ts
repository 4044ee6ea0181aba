import { expect, it } from 'vitest'
import { flooded } from './flood.ts'

const MIB = 1024 * 1024

it('100,000 malformed datagrams and 1,000 messages of 64 KB neither stay in memory nor delay other queries', async () => {
  const { grownBytes, latenciesMs, unreadable } = await flooded(100_000, 1_000)
  const p99 = latenciesMs[Math.floor(latenciesMs.length * 0.99)]
  console.log(
    `unreadable=${unreadable} grown=${(grownBytes / MIB).toFixed(2)} MiB questions=${latenciesMs.length} p99=${p99?.toFixed(1)} ms`,
  )
  expect(unreadable).toBeGreaterThan(90_000)
  expect(grownBytes).toBeLessThan(5 * MIB)
  expect(p99).toBeLessThan(50)
})
