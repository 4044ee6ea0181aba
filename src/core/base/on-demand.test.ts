import { describe, expect, it } from 'vitest'
import { OnDemand } from './on-demand.ts'

describe('a part on demand', () => {
  it('is created once, at its first use', () => {
    const part = new OnDemand(() => ({}))
    part.whenCreated(() => {})
    expect(part.ifCreated).toBeUndefined()
    const created = part.get()
    expect(part.get()).toBe(created)
    expect(part.ifCreated).toBe(created)
  })

  it('goes through the steps that it missed, in their order, before its first use', () => {
    const part = new OnDemand<string[]>(() => [])
    part.whenCreated((steps) => steps.push('join'))
    part.whenCreated(() => part.get().push('start'))
    part.get().push('use')
    part.whenCreated((steps) => steps.push('stop'))
    expect(part.get()).toEqual(['join', 'start', 'use', 'stop'])
  })
})
