import { describe, expect, it } from 'vitest'
import { createVirtualEnv, silentLog } from '../../base/index.ts'
import { isStarved, isStarving } from './stall-causes.ts'
import { createStallWatch, type ThreadTimes } from './watches/event-loop-stalls.ts'

/** Returns what the watch notes of a stall of six seconds, in which the times grow by this much. */
async function stallWith(growth: ThreadTimes, hasServed = true) {
  const env = createVirtualEnv({ seed: 1, startWall: 1_000 })
  let lateMs = 0
  let times: ThreadTimes = { ranMs: 0, waitedMs: 0, othersMs: 0 }
  const clock = { wall: env.clock.wall, monotonic: () => env.clock.monotonic() + lateMs }
  const watch = createStallWatch(
    { clock, log: silentLog, timers: env.timers },
    () => times,
    undefined,
    () => hasServed,
  )
  lateMs = 6_000
  times = growth
  await env.advance(500)
  return watch.stalls()
}

describe('a wait for a processor', () => {
  it.each([
    ['other programs', 300, true],
    ['programs that starve its other threads too', 1_500, true],
    ['its own threads', 11_000, false],
    ['its own threads, within a small share of the machine,', 3_600, false],
  ])('that %s have caused', async (_cause, othersMs, isHostAtFault) => {
    const stalls = await stallWith({ ranMs: 500, waitedMs: 5_500, othersMs })
    expect(stalls.map(isStarved)).toEqual([isHostAtFault])
    expect(isStarving(stalls, 1_030)).toBe(isHostAtFault)
    expect(isStarving(stalls, 1_100)).toBe(false)
  })

  it('keeps a profile from starting even if the code has blocked the loop too', async () => {
    const stalls = await stallWith({ ranMs: 2_000, waitedMs: 4_000, othersMs: 0 })
    expect([stalls.map(isStarved), isStarving(stalls, 1_001)]).toEqual([[false], true])
  })
})

it.each([
  ['computes before any work', 5_000, false, true],
  ['computes after some work', 5_000, true, undefined],
  ['is frozen before any work', 0, false, undefined],
])('notes whether a process that %s may be loading', async (_state, ranMs, hasServed, isNoted) => {
  const stalls = await stallWith({ ranMs, waitedMs: 0, othersMs: 0 }, hasServed)
  expect(stalls.map(({ is_before_work }) => is_before_work)).toEqual([isNoted])
})
