import { describe, expect, it } from 'vitest'
import { DEFAULT_ROUTE_STABILITY, FlapDampening } from './flap-dampening.ts'

const HOLDING = { ...DEFAULT_ROUTE_STABILITY, holdDownSeconds: 5 }
const DAMPENING = { ...DEFAULT_ROUTE_STABILITY, flapThreshold: 2, suppressionWindowSeconds: 10 }

describe('flap dampening', () => {
  it('is off by default, and then remembers nothing', () => {
    const dampening = new FlapDampening(DEFAULT_ROUTE_STABILITY)
    expect(dampening.routeLost('d', 'a', true, 0)).toBeUndefined()
    expect(dampening.blockedBy('d', 'a', 0)).toBeUndefined()
    expect(dampening.snapshot().pairs).toBe(0)
  })

  it('holds down a lost route until the hold-down time is over, but not an expired route', () => {
    const dampening = new FlapDampening(HOLDING)
    expect(dampening.routeLost('d', 'a', true, 1000)).toBe('hold_down')
    expect(dampening.blockedBy('d', 'a', 5999)).toBe('hold_down')
    expect(dampening.blockedBy('d', 'a', 6000)).toBeUndefined()
    expect(dampening.blockedBy('d', 'b', 2000)).toBeUndefined()
    dampening.routeLost('e', 'a', false, 1000)
    expect(dampening.blockedBy('e', 'a', 1000)).toBeUndefined()
  })

  it('restarts the loss count after a quiet window, and resets it when a suppression ends', () => {
    const dampening = new FlapDampening(DAMPENING)
    dampening.routeLost('d', 'a', true, 0)
    dampening.routeLost('d', 'a', true, 10_001)
    expect(dampening.blockedBy('d', 'a', 10_001)).toBeUndefined()
    expect(dampening.routeLost('d', 'a', false, 20_001)).toBe('suppressed')
    expect(dampening.blockedBy('d', 'a', 30_000)).toBe('suppressed')
    expect(dampening.blockedBy('d', 'a', 30_001)).toBeUndefined()
    expect(dampening.routeLost('d', 'a', true, 30_001)).toBeUndefined()
  })

  it('drops pairs that no longer have any effect', () => {
    const dampening = new FlapDampening({ ...HOLDING, ...DAMPENING, holdDownSeconds: 5 })
    dampening.routeLost('d', 'a', true, 0)
    dampening.sweep(9_999)
    expect(dampening.snapshot().pairs).toBe(1)
    dampening.sweep(10_001)
    expect(dampening.snapshot().pairs).toBe(0)
  })

  it('keeps a limited number of pairs, and evicts those of the advertiser that has the most', () => {
    const dampening = new FlapDampening(HOLDING, 100)
    dampening.routeLost('d', 'honest', true, 0)
    for (let i = 0; i < 1000; i++) dampening.routeLost(`d${i}`, 'flood', true, 0)
    expect(dampening.snapshot()).toEqual({ pairs: 100, evicted_total: 901 })
    expect(dampening.blockedBy('d', 'honest', 1)).toBe('hold_down')
    expect(dampening.blockedBy('d0', 'flood', 1)).toBeUndefined()
    expect(dampening.blockedBy('d999', 'flood', 1)).toBe('hold_down')
  })
})
