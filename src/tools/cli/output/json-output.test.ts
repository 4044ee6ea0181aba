import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { argumentOf, argumentText, indentJson, jsonLine } from './json-output.ts'

describe('indented JSON', () => {
  it('has the same layout as JSON.stringify, regardless of the original whitespace', async () => {
    await fc.assert(
      fc.property(fc.jsonValue(), fc.constantFrom(undefined, 0, 1, 3, '\t'), (value, space) => {
        expect(indentJson(JSON.stringify(value, null, space))).toBe(JSON.stringify(value, null, 2))
      }),
    )
  })

  it('preserves literals as written, and the order of keys', () => {
    expect(indentJson('{"2":1.0,"1":[-0,1E400,18446744073709551615]}')).toBe(
      '{\n  "2": 1.0,\n  "1": [\n    -0,\n    1E400,\n    18446744073709551615\n  ]\n}',
    )
  })

  it('handles strings of any length', () => {
    const text = JSON.stringify('\\"x'.repeat(1_000_000))
    expect(indentJson(text) === text).toBe(true)
  })
})

describe('JSON on one line', () => {
  it('keeps all digits of a large integer', () => {
    expect(jsonLine({ n: [2n ** 64n - 1n], s: 'x' })).toBe('{"n":[18446744073709551615],"s":"x"}')
  })
})

describe('an argument', () => {
  it('may have the byte-order mark and line ending of a file written on Windows', () => {
    expect(argumentText('\ufeff{"order": 7}\r\n')).toBe('{"order": 7}')
  })

  it('is refused if a duplicate key would lose a value', () => {
    expect(() => argumentText('{"a": 1, "a": 2}')).toThrow(
      'the key "a" appears twice (line 1, column 10)',
    )
  })

  it('is refused if it comes from a file in a legacy code page', () => {
    expect(() => argumentText('{"city": "Z\ufffdrich"}')).toThrow('it is not UTF-8')
  })

  it('is treated as text, with a warning, if it looks like malformed JSON', () => {
    expect(argumentOf('{"a": 1,}')).toMatchObject({
      text: '"{\\"a\\": 1,}"',
      complaint: expect.stringContaining('remove the comma'),
    })
    expect(argumentOf('// orders\n{"a": 1}').complaint).toContain('JSON has no comments')
    expect(['[urgent] hello', '{', 'a, b'].map((word) => argumentOf(word).complaint)).toEqual([
      undefined,
      undefined,
      undefined,
    ])
  })

  it('is parsed as JSON if possible, and as a string otherwise', () => {
    expect(['1.0', ' [1] ', 'null', '"a"', 'a b', '', '01', "{'a':1}"].map(argumentText)).toEqual([
      '1.0',
      '[1]',
      'null',
      '"a"',
      '"a b"',
      '""',
      '"01"',
      `"{'a':1}"`,
    ])
  })
})
