import { expect, it } from 'vitest'
import { workflowQueue } from '../../../core/wire/index.ts'
import type { Queue } from '../front/queue.ts'
import { Absences, DAILY_SECONDS, START_SECONDS } from './absences.ts'

it.each([
  ['ready', START_SECONDS],
  ['rate_limited', DAILY_SECONDS],
])('gives a shared workflow whose runs are %s %i s to find a worker', async (state, seconds) => {
  const groups = Promise.resolve([{ state, count: 3 }])
  const queue = { name: workflowQueue('import'), shared: {}, openGroups: () => groups }
  const absences = new Absences()
  absences.lasts(queue as unknown as Queue, 0, 40_000)
  await groups
  expect(absences.graceSeconds(queue as unknown as Queue, [], 0)).toBe(seconds)
})
