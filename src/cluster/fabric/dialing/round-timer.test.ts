import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { createRoundTimer } from './round-timer.ts'

function fresh() {
  const env = createVirtualEnv({ seed: 1 })
  const timer = createRoundTimer(env)
  async function pausedMs(seconds: number): Promise<number> {
    const fromMs = env.clock.monotonic()
    let endedMs = Number.NaN
    void timer.pause(seconds).then(() => (endedMs = env.clock.monotonic()))
    await env.runUntil(() => !Number.isNaN(endedMs), 100_000)
    return endedMs - fromMs
  }
  return { env, timer, pausedMs }
}

describe('the pause between rounds', () => {
  it('lasts the full interval when nothing happens', async () => {
    expect(await fresh().pausedMs(5)).toBe(5_000)
  })

  it('ends early on request, without affecting later pauses', async () => {
    const { env, pausedMs, timer } = fresh()
    env.timers.after(1_000, () => timer.hurry(0.5))
    expect(await pausedMs(5)).toBe(1_500)
    expect(await pausedMs(5)).toBe(5_000)
  })

  it('is shortened when a round calls hurry', async () => {
    const { pausedMs, timer } = fresh()
    timer.hurry(0.2)
    timer.hurry(0.4)
    expect(await pausedMs(5)).toBe(200)
  })

  it('is never lengthened by hurry', async () => {
    const { pausedMs, timer } = fresh()
    timer.hurry(60)
    expect(await pausedMs(5)).toBe(5_000)
  })

  it('ends on stop, and leaves no timer', async () => {
    const { env, timer } = fresh()
    const pause = timer.pause(5)
    timer.stop()
    await pause
    await timer.pause(5)
    expect(env.pendingTimers).toBe(0)
  })
})
