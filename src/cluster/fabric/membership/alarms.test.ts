import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { createAlarms } from './alarms.ts'

/**
 * Creates the timers of a process that can be frozen. While it is frozen, no timer fires until
 * `goOn` is called.
 */
function stallable() {
  const env = createVirtualEnv({ seed: 1 })
  let stalled = false
  let waiting: (() => void)[] = []
  const pausesMs: number[] = []
  const alarms = createAlarms({
    clock: env.clock,
    timers: {
      after: (ms, fn) => env.timers.after(ms, () => (stalled ? waiting.push(fn) : fn())),
      every: (ms, fn) => env.timers.every(ms, () => (stalled ? waiting.push(fn) : fn())),
    },
    pauseMs: 100,
    onPause: (ms) => pausesMs.push(ms),
  })
  return {
    env,
    alarms,
    pausesMs,
    async standStill(ms: number) {
      stalled = true
      await env.advance(ms)
      stalled = false
      const due = waiting
      waiting = []
      for (const fn of due) fn()
    },
  }
}

describe('an alarm', () => {
  it('fires once, on time, unless cancelled', async () => {
    const { env, alarms, pausesMs } = stallable()
    const rung: [string, number][] = []
    alarms.set(50, (late) => rung.push(['a', late]))
    const cancelled = alarms.set(60, (late) => rung.push(['b', late]))
    alarms.cancel(cancelled)
    alarms.cancel(undefined)
    await env.advance(1_000)
    expect(rung).toEqual([['a', 0]])
    expect(pausesMs).toEqual([])
  })

  it('reports its lateness, and reports a process pause once, before the delayed callbacks run', async () => {
    const { alarms, pausesMs, standStill } = stallable()
    const rung: [string, number, number][] = []
    alarms.set(200, (late) => rung.push(['second', late, pausesMs.length]))
    alarms.set(50, (late) => rung.push(['first', late, pausesMs.length]))
    await standStill(1_000)
    expect(rung).toEqual([
      ['first', 950, 1],
      ['second', 800, 1],
    ])
    expect(pausesMs).toEqual([950])
    alarms.set(10, () => {})
    await standStill(500)
    expect(pausesMs).toEqual([950, 490])
  })

  it('does not report small delays as a pause', async () => {
    const { alarms, pausesMs, standStill } = stallable()
    alarms.set(50, () => {})
    await standStill(150)
    expect(pausesMs).toEqual([])
  })

  it('can repeat, and still detects pauses', async () => {
    const { env, alarms, pausesMs, standStill } = stallable()
    const rungMs: number[] = []
    alarms.repeat(1_000, () => rungMs.push(env.clock.monotonic()))
    await env.advance(2_500)
    await standStill(700)
    await env.advance(500)
    expect(rungMs).toEqual([1_000, 2_000, 3_200])
    expect(pausesMs).toEqual([200])
    alarms.close()
    await env.advance(5_000)
    expect(rungMs).toHaveLength(3)
  })
})
