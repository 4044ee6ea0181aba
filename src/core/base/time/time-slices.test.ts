import { expect, it } from 'vitest'
import { createVirtualEnv } from '../env/virtual-env.ts'
import { inTimeSlices } from './time-slices.ts'

it('runs short work immediately, and yields to other tasks during long work', async () => {
  const { advance, clock, timers } = createVirtualEnv({ seed: 1 })
  const items = Array.from({ length: 1_000 }, (_, item) => item)
  const done: number[] = []
  let workMs = 0
  const env = { timers, clock: { ...clock, monotonic: () => clock.monotonic() + workMs } }

  void inTimeSlices(env, items, (item) => done.push(item))
  expect(done).toEqual(items)

  done.length = 0
  const all = inTimeSlices(env, items, (item) => {
    workMs += 0.01
    done.push(item)
  })
  expect(done.length).toBeGreaterThan(100)
  expect(done.length).toBeLessThan(500)
  await advance(1)
  await all
  expect(done).toEqual(items)
})
