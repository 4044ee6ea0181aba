import { describe, expect, it } from 'vitest'
import { CacheInputError } from '../errors.ts'
import { compilePattern } from './pattern.ts'

describe('a pattern', () => {
  it('matches the same text as the JavaScript regular expression, whatever it contains', () => {
    expect(compilePattern('^[\'"`/\\\\\u2028é😀]+$')('\'"`/\\\u2028é😀')).toBe(true)
    expect(compilePattern('^a')('ba')).toBe(false)
  })

  it('is refused if it is invalid or takes too long', () => {
    expect(() => compilePattern('(')).toThrow(CacheInputError)
    expect(() => compilePattern('^(a+)+$')(`${'a'.repeat(100)}b`)).toThrow('timed out')
  })
})
