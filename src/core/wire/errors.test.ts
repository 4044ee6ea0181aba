import { describe, expect, it } from 'vitest'
import { errorLine } from './errors.ts'

describe('errorLine', () => {
  it('gives the class and message on one line', () => {
    expect(errorLine(new TypeError('no\r\n  such\n\nthing'))).toBe('TypeError: no such thing')
    expect(errorLine(new Error('two  blanks'))).toBe('Error: two  blanks')
    expect(errorLine('plain')).toBe('Error: plain')
  })

  it('truncates a very long message', () => {
    expect(errorLine(new Error('x'.repeat(1_000_000)))).toMatch(
      /^Error: x{16384}… \(1000000 characters\)$/,
    )
  })
})
