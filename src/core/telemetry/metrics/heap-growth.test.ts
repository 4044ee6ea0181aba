import { describe, expect, it } from 'vitest'
import { HeapGrowth } from './heap-growth.ts'

/** @param bytes after a full garbage collection every four seconds */
function grownTo(bytes: readonly number[]): HeapGrowth {
  const growth = new HeapGrowth()
  bytes.forEach((each, i) => {
    growth.note(i * 4_000, each)
  })
  return growth
}

describe('the growth of the heap', () => {
  it('says when nothing is left', () => {
    expect(grownTo([40, 50, 60, 70]).secondsUntil(100, 12_000)).toBeCloseTo(12)
    expect(grownTo([40, 50, 60, 70]).secondsUntil(100, 15_000)).toBeCloseTo(9)
  })

  it('is no matter while half of the heap is free', () =>
    expect(grownTo([10, 20, 30, 40]).secondsUntil(100, 12_000)).toBeNull())

  it('is none where collections free what was taken', () =>
    expect(grownTo([70, 60, 80, 70]).secondsUntil(100, 12_000)).toBeNull())

  it('needs some seconds, and ends with them', () => {
    expect(grownTo([60, 70]).secondsUntil(100, 4_000)).toBeNull()
    expect(grownTo([40, 50, 60, 70]).secondsUntil(100, 60_000)).toBeNull()
  })
})
