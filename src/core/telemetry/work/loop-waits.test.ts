import { expect, it } from 'vitest'
import { BusyLoop } from './loop-waits.ts'

/** A loop whose time passes only when the test says how. */
function watchedLoop() {
  const state = { nowMs: 0, idleMs: 0, tick: () => {} }
  const loop = new BusyLoop({
    clock: { monotonic: () => state.nowMs, wall: () => 0 },
    timers: {
      after: () => () => {},
      every(_ms, tick) {
        state.tick = tick
        return () => {}
      },
    },
  })
  loop.watch(() => state.idleMs)
  function pass(ms: number, as: 'busy' | 'idle'): void {
    state.nowMs += ms
    if (as === 'idle') state.idleMs += ms
  }
  return { loop, pass, tick: () => state.tick() }
}

it('adds up the work of a loop until it has been idle', () => {
  const { loop, pass } = watchedLoop()
  pass(100, 'idle')
  pass(200, 'busy')
  expect(loop.ms()).toBe(200)
  pass(30, 'busy')
  expect(loop.ms()).toBe(230)
  pass(50, 'idle')
  pass(1, 'busy')
  expect(loop.ms()).toBe(1)
})

it.each([true, false])('takes a freeze for no idle time; the timer runs first: %s', (isFirst) => {
  const { loop, pass, tick } = watchedLoop()
  for (let second = 0; second < 9; second++) {
    pass(1_000, 'idle')
    tick()
  }
  expect(loop.ms()).toBe(0)
  pass(8_000, 'idle')
  if (isFirst) tick()
  expect([loop.ms(), loop.ms()]).toEqual([8_000, 8_000])
  pass(10, 'idle')
  expect(loop.ms()).toBe(0)
})
