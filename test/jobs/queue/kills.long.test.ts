import { expect, it } from 'vitest'
import { killRepeatedly } from './kills.ts'

it('durable queues survive 500 kills', { timeout: 3_600_000 }, async () => {
  const { wrong } = await killRepeatedly(500)
  expect(wrong).toEqual([])
})
