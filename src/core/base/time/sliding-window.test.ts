import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { SlidingWindow } from './sliding-window.ts'

function setup(windowMs: number, buckets: number, startMs = 0) {
  let nowMs = startMs
  const window = new SlidingWindow({ monotonic: () => nowMs }, { windowMs, buckets })
  return {
    window,
    pass: (ms: number) => {
      nowMs += ms
    },
  }
}

describe('sliding window', () => {
  it('drops events older than the window, one bucket at a time', () => {
    const { window, pass } = setup(1000, 10)
    window.record()
    pass(500)
    window.record(2)
    expect(window.total()).toBe(3)
    pass(499)
    expect(window.total()).toBe(3)
    pass(1)
    expect(window.total()).toBe(2)
    pass(500)
    expect(window.total()).toBe(0)
  })

  it('drops all events after a long idle period', () => {
    const { window, pass } = setup(1000, 10)
    window.record(5)
    pass(1e9)
    expect(window.total()).toBe(0)
  })

  it('always covers the whole window, or at most one bucket less', async () => {
    await fc.assert(
      fc.property(fc.array(fc.tuple(fc.nat(300), fc.nat(5))), fc.nat(5000), (steps, startMs) => {
        const { window, pass } = setup(1000, 5, startMs)
        const events: [number, number][] = []
        let nowMs = startMs
        for (const [ms, amount] of steps) {
          pass(ms)
          nowMs += ms
          window.record(amount)
          events.push([nowMs, amount])
          const since = (fromMs: number) =>
            events.filter(([at]) => at > fromMs).reduce((sum, [, amount]) => sum + amount, 0)
          expect(window.total()).toBeGreaterThanOrEqual(since(nowMs - 800))
          expect(window.total()).toBeLessThanOrEqual(since(nowMs - 1000))
        }
      }),
    )
  })

  it('accepts the time of an event from a caller that has already read the clock', () => {
    const { window, pass } = setup(1000, 10)
    window.record(1, 700)
    window.record(1, 1500)
    pass(1600)
    expect(window.total()).toBe(2)
    pass(100)
    expect(window.total()).toBe(1)
  })

  it('leaves no rounding residue from fractional amounts', () => {
    const { window, pass } = setup(1000, 10)
    for (let i = 0; i < 1000; i++) {
      window.record(0.1)
      pass(37)
    }
    pass(1000)
    expect(window.total()).toBe(0)
  })
})
