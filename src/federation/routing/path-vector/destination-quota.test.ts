import { describe, expect, it } from 'vitest'
import { DestinationQuota } from './destination-quota.ts'

function fill(quota: DestinationQuota, peer: string): number {
  let count = 0
  for (; quota.admits(peer); count++) quota.add(peer)
  return count
}

describe('the quota of destinations', () => {
  it('gives one peer half of the capacity, the next one half of the rest, and always leaves some free', () => {
    const quota = new DestinationQuota(1000)
    expect([fill(quota, 'a'), fill(quota, 'b'), fill(quota, 'c')]).toEqual([500, 250, 125])
    expect(quota.admits('newcomer')).toBe(true)
  })

  it('tracks destinations that are removed or move to another peer', () => {
    const quota = new DestinationQuota(10)
    fill(quota, 'a')
    quota.transfer('a', 'b')
    expect(quota.used).toBe(5)
    expect([quota.admits('a'), quota.admits('b')]).toEqual([true, true])
    quota.remove('b')
    expect(quota.used).toBe(4)
  })
})
