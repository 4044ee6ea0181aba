import { describe, expect, it } from 'vitest'

describe('a suite', () => {
  it('passes', () => expect(1).toBe(1))
  it('fails', () => expect(1).toBe(2))
  it('passes (too)', () => expect(1).toBe(1))
})
