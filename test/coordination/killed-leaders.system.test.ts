import { expect, it } from 'vitest'
import { killLeaders } from './killed-leaders.ts'

/** One leader is killed, and the others are suspended for a while. */
const KILLS = 3

it('a group keeps its acknowledged writes when leaders are killed or suspended, and resumes writing', async () => {
  const { lost, resumedMs, stale } = await killLeaders(KILLS)
  expect({ lost, stale }).toEqual({ lost: [], stale: [] })
  expect(resumedMs).toHaveLength(KILLS)
})
