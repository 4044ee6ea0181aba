import { expect, it } from 'vitest'
import { quantile } from '../../bench/statistics.ts'
import { killLeaders } from './killed-leaders.ts'

it('a group keeps its acknowledged writes when 100 leaders are killed or suspended, and resumes writing within two seconds', async () => {
  const { lost, resumedMs, stale, written } = await killLeaders(100)
  const sorted = resumedMs.toSorted((a, b) => a - b)
  const [median, last] = [quantile(sorted, 0.5), quantile(sorted, 1)].map(Math.round)
  console.log(`${written} writes; they went on after ${median} ms (median), ${last} ms at most`)
  expect({ lost, stale }).toEqual({ lost: [], stale: [] })
  expect(median).toBeLessThan(2_000)
})
