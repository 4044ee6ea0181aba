import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { carried, nestsDeeper, refuseUnfit, wholeCharacters } from './carried-text.ts'
import { JSON_DEPTH_MAX, RawJson } from './json.ts'

const nested = (levels: number, inside = ''): string =>
  `${'[{"a":'.repeat(levels / 2)}${inside || '1'}${'}]'.repeat(levels / 2)}`

describe('JSON text that is passed through', () => {
  it('keeps its literals as written', () => {
    expect(carried(1, '1.0', 0, 3)).toEqual(new RawJson('1.0'))
    expect(carried(1, '1', 0, 1)).toBe(1)
  })

  it('may nest at most 253 levels, and brackets in strings do not count', () => {
    expect(() => refuseUnfit(`[${nested(JSON_DEPTH_MAX - 1)}]`, 'payload')).not.toThrow()
    expect(() => refuseUnfit(nested(JSON_DEPTH_MAX + 1), 'payload')).toThrow(
      'payload must not nest deeper than 253 levels',
    )
    expect(nestsDeeper(`["${'['.repeat(1000)}","\\"${'{'.repeat(1000)}"]`, 253)).toBe(false)
    expect(nestsDeeper(`[${'["]]",'.repeat(300)}`, 253)).toBe(true)
    expect(nestsDeeper(`[${'[],'.repeat(1000)}[]]`, 2)).toBe(false)
  })

  it('may not contain a number beyond the range of a double', () => {
    for (const number of ['1e400', '-1E+400', '1.5e309', `1${'0'.repeat(309)}`]) {
      expect(() => refuseUnfit(`{"a":["1e999",${number}]}`, 'payload')).toThrow(
        /^payload must not hold .*: the largest number is about 1\.8e308$/,
      )
    }
    for (const text of [
      '"1e400"',
      '1e308',
      '1e-400',
      '"\\"1e400"',
      `"${'9'.repeat(400)}"`,
      `0.${'0'.repeat(400)}1`,
    ]) {
      expect(() => refuseUnfit(text, 'payload')).not.toThrow()
    }
  })

  it('has its lone surrogates replaced', () => {
    expect(wholeCharacters('"\\ud800"')).toBe('"\ufffd"')
    expect(wholeCharacters('"\\uD83D\\uDC4d \\udc4d\\ud83d"')).toBe('"\ud83d\udc4d \ufffd\ufffd"')
    expect(wholeCharacters('"\\\\ud800"')).toBe('"\\\\ud800"')
  })

  it('parses to the same value as toWellFormed returns', async () => {
    const unit = fc.constantFrom('\ud83d', '\udc4d', '\\', '"', 'u', 'd', '8', 'é', '\n')
    await fc.assert(
      fc.property(fc.array(unit), (units) => {
        const value = units.join('')
        expect(JSON.parse(wholeCharacters(JSON.stringify(value)))).toBe(value.toWellFormed())
      }),
    )
  })
})
