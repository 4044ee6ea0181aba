import { describe, expect, it } from 'vitest'
import { createSharedTicks, TICK_MS } from './shared-ticks.ts'
import { createVirtualEnv } from './virtual-env.ts'

function fresh(phaseMs = 0) {
  const env = createVirtualEnv({ seed: 1 })
  const startMs = env.clock.monotonic()
  let wakeUps = 0
  const every = createSharedTicks({
    clock: env.clock,
    phaseMs: (startMs + phaseMs) % TICK_MS,
    after: (ms, run) =>
      env.timers.after(ms, () => {
        wakeUps++
        run()
      }),
  })
  return { env, every, nowMs: () => env.clock.monotonic() - startMs, wakeUps: () => wakeUps }
}

describe('periodic callbacks', () => {
  it('share wake-ups, regardless of when they were started', async () => {
    const { env, every, wakeUps } = fresh()
    const runs: number[] = []
    for (const name of [0, 1, 2]) {
      every(1_000, () => runs.push(name))
      await env.advance(100)
    }
    await env.advance(9_750)
    expect(runs.length).toBe(28)
    expect(wakeUps()).toBeLessThanOrEqual(20)
  })

  it('cause no extra wake-ups when they start or cancel other callbacks', async () => {
    const { env, every, wakeUps } = fresh()
    let runs = 0
    const again = (): void => {
      const cancel = every(1_000, () => {
        cancel()
        runs++
        again()
      })
    }
    again()
    every(1_000, () => {})
    await env.advance(10_400)
    expect([runs, wakeUps()]).toEqual([10, 10])
  })

  it('run once per period, each at most one tick late', async () => {
    const { env, every, nowMs } = fresh(200)
    const times: number[] = []
    every(1_250, () => times.push(nowMs()))
    await env.advance(12_600)
    expect(times).toEqual([1_700, 2_700, 4_200, 5_200, 6_700, 7_700, 9_200, 10_200, 11_700])
  })

  it('do not catch up on runs missed while the process was frozen', async () => {
    const env = createVirtualEnv({ seed: 1 })
    let lateMs = 0
    const every = createSharedTicks({
      clock: { monotonic: () => env.clock.monotonic() + lateMs },
      phaseMs: 0,
      after: env.timers.after,
    })
    let runs = 0
    every(1_000, () => runs++)
    lateMs = 60_000
    await env.advance(3_100)
    expect(runs).toBeLessThanOrEqual(4)
  })

  it('report how late their wake-up was, not how long they waited for it', async () => {
    const env = createVirtualEnv({ seed: 1 })
    let lateMs = 0
    const late: number[] = []
    const every = createSharedTicks({
      clock: { monotonic: () => env.clock.monotonic() + lateMs },
      phaseMs: (env.clock.monotonic() + 300) % TICK_MS,
      after: env.timers.after,
      woken: (ms) => late.push(ms),
    })
    every(1_250, () => {})
    await env.advance(5_000)
    expect(late.every((ms) => ms === 0)).toBe(true)
    lateMs = 800
    await env.advance(1_500)
    expect(late.filter((ms) => ms > 0)).toEqual([800])
  })

  it('leave time for other work when a callback takes longer than its period', async () => {
    const env = createVirtualEnv({ seed: 1 })
    let busyMs = 0
    const every = createSharedTicks({
      clock: { monotonic: () => env.clock.monotonic() + busyMs },
      phaseMs: 0,
      after: env.timers.after,
    })
    const runs = { long: 0, short: 0 }
    every(500, () => {
      if (++runs.long <= 100) busyMs += 1_200
    })
    every(500, () => runs.short++)
    await env.advance(3_000)
    expect(runs.long).toBeLessThan(20)
    expect(runs.short).toBeGreaterThanOrEqual(runs.long - 1)
  })

  it('keep running after one of them throws', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const failures: unknown[] = []
    const every = createSharedTicks({
      clock: env.clock,
      phaseMs: 0,
      after: (ms, run) =>
        env.timers.after(ms, () => {
          try {
            run()
          } catch (error) {
            failures.push(error)
          }
        }),
    })
    let runs = 0
    every(1_000, () => {
      throw new Error('failed')
    })
    every(1_000, () => runs++)
    await env.advance(5_600)
    expect(failures.length).toBe(5)
    expect(runs).toBe(5)
  })

  it('stop when cancelled, even by another callback, and leave no timer', async () => {
    const { env, every } = fresh()
    const ran: string[] = []
    const cancels = [
      every(500, () => {
        ran.push('a')
        cancels[1]?.()
      }),
      every(500, () => ran.push('b')),
    ]
    await env.advance(1_100)
    cancels[0]?.()
    expect(ran).toEqual(['a', 'a'])
    expect(env.pendingTimers).toBe(0)
  })
})
