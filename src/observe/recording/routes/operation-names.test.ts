import { describe, expect, it } from 'vitest'
import { OperationNames } from './operation-names.ts'

const thrice = (names: OperationNames, name: unknown, nowMs = 0) =>
  [1, 2, 3].map(() => names.of('query', name, nowMs))

describe('OperationNames', () => {
  it('accepts a name with its third use, and without its ids', () => {
    const names = new OperationNames()
    expect(thrice(names, 'Cart_4711')).toEqual(['query (other)', 'query (other)', 'query Cart_*'])
    expect(thrice(names, undefined)).toEqual(['query', 'query', 'query'])
    expect(thrice(names, 'ada@example.com').at(-1)).toBe('query (other)')
  })

  it('has room for 200 names, and reuses the place of one that is unused for an hour', () => {
    const names = new OperationNames()
    const all = Array.from(
      { length: 300 },
      (_, n) => `get${'Cart'.repeat(n % 10)}${'Item'.repeat((n / 10) % 6)}${'List'.repeat(n / 60)}`,
    )
    const shown = new Set(all.map((name) => thrice(names, name).at(-1)))
    expect(shown.size).toBe(201)
    expect(thrice(names, 'Checkout', 3_599_999).at(-1)).toBe('query (other)')
    expect(names.of('query', 'Checkout', 3_600_000)).toBe('query Checkout')
  })
})
