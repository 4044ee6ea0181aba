import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { anyText } from '../../../../test/support/any-text.ts'
import { sampled } from '../../../../test/support/sampled.ts'
import { canonicalFloat, canonicalJson, compareCodePoints } from './canonical.ts'
import { float, RawJson } from './json.ts'

describe('canonical text', () => {
  it('sorts keys by code point at every level and escapes all but printable ASCII', () => {
    expect(
      canonicalJson({ b: [{ z: 1, a: true }], a: null, '\ue000': 1, '😀': 2, é: 'ü/"\\\n\u007f' }),
    ).toBe(
      '{"a":null,"b":[{"a":true,"z":1}],"\\u00e9":"\\u00fc/\\"\\\\\\n\\u007f","\\ue000":1,"\\ud83d\\ude00":2}',
    )
  })

  it('omits undefined members', () => {
    expect(canonicalJson({ a: undefined, b: 1 })).toBe('{"b":1}')
  })

  it.each([
    [1, '1'],
    [-0, '0'],
    [0.5, '0.5'],
    [1e-7, '1e-07'],
    [2n ** 64n - 1n, '18446744073709551615'],
    [float(1), '1.0'],
    [new RawJson('0.00001'), '1e-05'],
    [new RawJson(' {"b": 1.50, "a": [1e5, -0, 1E-7], "b": 2} '), '{"a":[100000.0,0,1e-07],"b":2}'],
    [new RawJson('18446744073709551615'), '18446744073709551615'],
    [{ at: new Date(0) }, '{"at":"1970-01-01T00:00:00.000Z"}'],
  ])('prints %o in the canonical form of its type', (value, text) => {
    expect(canonicalJson(value)).toBe(text)
  })

  it.each([Number.NaN, Number.POSITIVE_INFINITY, undefined, () => 1, [Symbol('s')]])(
    'refuses a value that has no JSON form',
    (value) => {
      expect(() => canonicalJson(value)).toThrow(TypeError)
    },
  )

  it('does not depend on the order of members, or on whether it is given a value or its text', async () => {
    await fc.assert(
      fc.property(fc.dictionary(anyText(), fc.oneof(anyText(), fc.maxSafeInteger())), (object) => {
        const turned = Object.fromEntries(Object.entries(object).reverse())
        expect(canonicalJson(turned)).toBe(canonicalJson(object))
        expect(canonicalJson(new RawJson(JSON.stringify(object)))).toBe(canonicalJson(object))
        expect(canonicalJson(object)).toMatch(/^[ -~]*$/)
        expect(JSON.parse(canonicalJson(object))).toEqual(JSON.parse(JSON.stringify(object)))
      }),
    )
  })
})

describe('canonicalFloat', () => {
  it.each([
    [30, '30.0'],
    [12.5, '12.5'],
    [-0, '-0.0'],
    [0, '0.0'],
    [0.0001, '0.0001'],
    [0.00001, '1e-05'],
    [0.00012, '0.00012'],
    [1.5e-7, '1.5e-07'],
    [1.5e-10, '1.5e-10'],
    [-5e-324, '-5e-324'],
    [1e15, '1000000000000000.0'],
    [1e16, '1e+16'],
    [1.2345678901234568e17, '1.2345678901234568e+17'],
    [1e22, '1e+22'],
    [1e100, '1e+100'],
  ])('prints %d as %s', (value, text) => {
    expect(canonicalFloat(value)).toBe(text)
  })

  it('reads back as the same number', async () => {
    await fc.assert(
      fc.property(fc.double({ noNaN: true, noDefaultInfinity: true }), (value) => {
        expect(Number(canonicalFloat(value))).toBe(value)
        expect(canonicalFloat(value)).toMatch(/\.|e[+-]\d\d/)
      }),
    )
  })
})

describe('compareCodePoints', () => {
  it('sorts in the same order as lists of code points', async () => {
    await fc.assert(
      fc.property(anyText(), anyText(), (a, b) => {
        const left = [...a].map((unit) => unit.codePointAt(0) as number)
        const right = [...b].map((unit) => unit.codePointAt(0) as number)
        let expected = left.length - right.length
        for (let i = Math.min(left.length, right.length) - 1; i >= 0; i--)
          expected = (left[i] as number) - (right[i] as number) || expected
        expect(Math.sign(compareCodePoints(a, b))).toBe(Math.sign(expected))
      }),
      { numRuns: sampled(1000) },
    )
  })
})
