import { createHash } from 'node:crypto'
import * as fc from 'fast-check'
import { describe, expect, it, vi } from 'vitest'
import { sampled } from '../../../../test/support/sampled.ts'
import { canonicalJson } from './canonical.ts'
import { carried } from './carried-text.ts'
import {
  EncodingError,
  encodeJson,
  float,
  floatText,
  isLossy,
  JSON_DEPTH_MAX,
  mayBeLossy,
  parseJson,
  RawJson,
} from './json.ts'
import { replaceStrings, scanArray, scanObject, sliceAt, valueText } from './json-scan.ts'

/**
 * Strings that tend to break scanners: quotes, backslashes, brackets, decimal numbers and prototype
 * keys.
 */
const awkward = fc.oneof(
  fc.string({ unit: 'grapheme' }),
  fc.constantFrom(
    '"',
    '\\',
    '\\"',
    '\\\\',
    '{',
    '}]',
    '": 1.0,',
    '[-0',
    '1e5',
    '"7":',
    '__proto__',
    'constructor',
    '',
    '0',
    '\u2028',
    '\n',
  ),
)
const key = fc.oneof(awkward, fc.constantFrom('1', '2', '10', '01', '4294967295', '-1'))

const lexeme = fc.oneof(
  fc.constantFrom(
    '1.0',
    '-0',
    '0',
    '-0.0',
    '1e5',
    '1E5',
    '1e+5',
    '18446744073709551615',
    '9007199254740993',
    '2500000000000000000',
    '2.5e+18',
    '1.5',
    '-12',
    '0.1',
    '1.50',
    '1e300',
  ),
  fc.double({ noNaN: true, noDefaultInfinity: true }).map(String),
  fc.maxSafeInteger().map(String),
)
const space = fc.constantFrom('', '', '', ' ', '\n', '\t ', '\r\n')

/**
 * Generates JSON texts as a person might write them, with arbitrary literals and arbitrary
 * whitespace between tokens.
 */
const jsonText = fc.letrec<{ value: string }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 4, depthSize: 'small' },
    lexeme,
    awkward.map((text) => JSON.stringify(text)),
    fc.constantFrom('true', 'false', 'null'),
    fc
      .tuple(fc.array(tie('value'), { maxLength: 4 }), space)
      .map(([items, gap]) => `[${gap}${items.join(`${gap},${gap}`)}${gap}]`),
    fc
      .tuple(
        fc.uniqueArray(fc.tuple(key, tie('value')), { maxLength: 4, selector: ([name]) => name }),
        space,
      )
      .map(
        ([members, gap]) =>
          `{${gap}${members.map(([name, text]) => `${JSON.stringify(name)}${gap}:${gap}${text}`).join(`${gap},${gap}`)}${gap}}`,
      ),
  ),
})).value

/** Removes the whitespace between tokens, but not inside strings. */
function compacted(text: string): string {
  return text.replace(/("(?:[^"\\]|\\.)*")|\s+/gs, '$1')
}

describe('encodeJson', () => {
  it('matches JSON.stringify for plain values', async () => {
    await fc.assert(
      fc.property(fc.jsonValue(), (value) => {
        expect(JSON.parse(encodeJson(value))).toEqual(JSON.parse(JSON.stringify(value)))
        if (!isLossy(JSON.stringify(value))) expect(encodeJson(value)).toBe(JSON.stringify(value))
      }),
    )
  })

  it('writes a number beyond 2^53 so that it is read as that number', async () => {
    const large = fc.double({ min: 2 ** 53, max: 1e22, noNaN: true })
    await fc.assert(
      fc.property(large, (number) => {
        for (const value of [number, -number, { list: [number] }, [number, 2n ** 60n]])
          expect(parseJson(encodeJson(value))).toEqual(value)
      }),
    )
  })

  it('matches JSON.stringify for long strings, whatever characters they contain', async () => {
    const character = fc.oneof(awkward, fc.nat(0xff).map(String.fromCharCode))
    await fc.assert(
      fc.property(character, fc.nat(9_000), fc.jsonValue({ maxDepth: 1 }), (odd, at, other) => {
        fc.pre(!isLossy(JSON.stringify(other)))
        const text = `${'x'.repeat(at)}${odd}`.padEnd(9_000, 'y')
        for (const value of [text, [text, undefined, other], { text, other, left: undefined }])
          expect(encodeJson(value)).toBe(JSON.stringify(value))
      }),
    )
  })

  it('encodes a value the same way next to a long string as next to a short one', () => {
    const { rawJSON: rawJson } = JSON as unknown as { rawJSON(text: string): unknown }
    let deepest: unknown = 1
    for (let i = 0; i < JSON_DEPTH_MAX; i++) deepest = [deepest]
    const withToJson = Object.assign([1], { toJSON: () => 'list' })
    const long = 'x'.repeat(200_000)
    for (const value of [rawJson('1.0'), deepest, new Array(2), withToJson, -0, Number.NaN])
      expect(encodeJson([value, long]).replace(long, '')).toBe(encodeJson([value, '']))
  })

  it('embeds raw JSON text unchanged at any position', async () => {
    await fc.assert(
      fc.property(jsonText, (text) => {
        const raw = new RawJson(text)
        expect(encodeJson(raw)).toBe(text)
        expect(encodeJson({ a: [raw], b: new Map([['c', raw]]) })).toBe(
          `{"a":[${text}],"b":{"c":${text}}}`,
        )
      }),
    )
  })

  it.each<[name: string, value: unknown, text: string]>([
    ['the largest integer of the wire', 18446744073709551615n, '18446744073709551615'],
    ['a nested bigint', { n: [-9223372036854775808n] }, '{"n":[-9223372036854775808]}'],
    [
      'NaN and infinities',
      [Number.NaN, Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY],
      '[null,null,null]',
    ],
    ['undefined at the top', undefined, 'null'],
    ['undefined inside', { a: undefined, b: [undefined] }, '{"b":[null]}'],
    [
      'a map',
      new Map<string, unknown>([
        ['b', 1],
        ['a', new Set([2])],
      ]),
      '{"b":1,"a":[2]}',
    ],
    ['a set', new Set(['x', 'y']), '["x","y"]'],
    ['a date', { at: new Date(0) }, '{"at":"1970-01-01T00:00:00.000Z"}'],
    ['an error', new TypeError('no'), '{"name":"TypeError","message":"no"}'],
    ['an object without prototype', Object.assign(Object.create(null), { a: 1 }), '{"a":1}'],
    ['a declared float', { a: float(1), b: float(-0) }, '{"a":1.0,"b":-0.0}'],
    ['line separators and slashes raw', '\u2028/é', '"\u2028/é"'],
  ])('encodes %s', (_name, value, text) => {
    expect(encodeJson(value)).toBe(text)
  })

  it('replaces lone surrogates with U+FFFD, in values and in keys', () => {
    expect(encodeJson('\ud800')).toBe('"\ufffd"')
    expect(encodeJson({ 'a\udc00': ['\ud83d'] })).toBe('{"a\ufffd":["\ufffd"]}')
    expect(encodeJson(['😀', '\\ud800'])).toBe('["😀","\\\\ud800"]')
  })

  it.each<[name: string, value: unknown]>([
    ['a function', () => 1],
    ['a nested function', { f: [() => 1] }],
    ['a symbol', Symbol('s')],
    ['an integer beyond 64 bits', 18446744073709551616n],
    ['a map with number keys', new Map([[1, 2]])],
    ['bytes', { b: new Uint8Array(2) }],
    ['a promise', Promise.resolve(1)],
  ])('refuses %s', (_name, value) => {
    expect(() => encodeJson(value)).toThrow(EncodingError)
  })

  it('refuses cycles and excessive nesting, and accepts the maximum depth', () => {
    const cycle: unknown[] = []
    cycle.push({ cycle })
    expect(() => encodeJson(cycle)).toThrow(EncodingError)
    const nested = (depth: number): unknown => {
      let value: unknown = 1
      for (let i = 0; i < depth; i++) value = [value]
      return value
    }
    expect(encodeJson(nested(JSON_DEPTH_MAX))).toBe(
      `${'['.repeat(JSON_DEPTH_MAX)}1${']'.repeat(JSON_DEPTH_MAX)}`,
    )
    expect(() => encodeJson(nested(JSON_DEPTH_MAX + 2))).toThrow(EncodingError)
  })
})

describe('isLossy', () => {
  it('reports a text as lossless only if a round trip reproduces it', async () => {
    await fc.assert(
      fc.property(jsonText, (text) => {
        if (!isLossy(text)) expect(encodeJson(JSON.parse(text))).toBe(compacted(text))
      }),
      { numRuns: sampled(2000) },
    )
  })

  it('detects every loss', async () => {
    await fc.assert(
      fc.property(jsonText, (text) => {
        // Whitespace does not matter, but the formatting of numbers, the keys and their order do.
        if (JSON.stringify(JSON.parse(text)) !== compacted(text)) expect(isLossy(text)).toBe(true)
      }),
      { numRuns: sampled(2000) },
    )
  })

  it.each([
    '1.0',
    '-0',
    '[-0]',
    '1e5',
    '{"a":1E5}',
    '18446744073709551615',
    '[ 1.50 ]',
    '{"2":1,"1":2}',
    '{"a":{"10" : 0}}',
  ])('is true for %s', (text) => {
    expect(isLossy(text)).toBe(true)
  })

  it.each([
    '1',
    '1.5',
    '"1.0"',
    '["-0, 1e5"]',
    '{"a":"18446744073709551615"}',
    '{"a":": 1.0"}',
    '{"01":1}',
    '["1"]',
    '{"a":"\\"1\\":1.0"}',
    'null',
  ])('is false for %s', (text) => {
    expect(isLossy(text)).toBe(false)
  })

  it('can be skipped when the parsed value shows nothing suspicious', async () => {
    await fc.assert(
      fc.property(jsonText, (text) => {
        if (!mayBeLossy(JSON.parse(text)))
          expect(JSON.stringify(JSON.parse(text))).toBe(compacted(text))
      }),
    )
  })
})

describe('carried', () => {
  it('returns the parsed value, or its text if parsing would lose information', async () => {
    await fc.assert(
      fc.property(jsonText, (text) => {
        const value = carried(JSON.parse(text), `[${text}]`, 1, text.length + 1)
        expect(compacted(encodeJson(value))).toBe(compacted(text))
      }),
    )
  })
})

describe('parseJson', () => {
  it('keeps integers beyond 2^53 as bigint, and floats as numbers', () => {
    expect(
      parseJson(
        '[18446744073709551615,-9007199254740993,9007199254740991,1e300,1234567890123456.5]',
      ),
    ).toEqual([
      18446744073709551615n,
      -9007199254740993n,
      9007199254740991,
      1e300,
      1234567890123456.5,
    ])
  })

  it('reads a string that contains JSON, which itself contains a string of JSON', () => {
    const text = JSON.stringify({ inner: JSON.stringify({ a: 1 }) })
    expect(parseJson(JSON.stringify(text))).toBe(text)
    expect(parseJson(JSON.stringify([text]))).toEqual([text])
  })

  it('reads a key with an escape correctly, whatever keys it has seen before', () => {
    for (const [seen, text] of [
      ['{"shape 1":1,"\\\\":1}', '{"shape 1":1,"\\n":2}'],
      ['{"shape 2":1,"C:\\\\n":1}', '{"shape 2":1,"C:\\nX":[1.0]}'],
    ] as const) {
      parseJson(seen)
      expect(encodeJson(parseJson(text))).toBe(text.replace('1.0', '1'))
      expect(isLossy(text)).toBe(true)
    }
  })

  it('does not convert a very long integer to a bigint, which would block the process', () => {
    using converted = vi.spyOn(globalThis, 'BigInt')
    const text = `[${'9'.repeat(100_000)},-9223372036854775808]`
    expect(parseJson(text)).toEqual([Number.POSITIVE_INFINITY, -9223372036854775808n])
    expect(converted.mock.calls).toEqual([['-9223372036854775808']])
  })

  it('parses integers beyond 64 bits as floats, as other parsers do', () => {
    expect(parseJson('[18446744073709551616,-9223372036854775809]')).toEqual([2 ** 64, -(2 ** 63)])
  })

  it('otherwise matches JSON.parse, and its result can be encoded again', async () => {
    await fc.assert(
      fc.property(fc.oneof(fc.json(), jsonText), (text) => {
        const value = parseJson(text)
        expect(JSON.parse(encodeJson(value))).toEqual(JSON.parse(JSON.stringify(JSON.parse(text))))
      }),
    )
  })

  it('finds a long integer at any offset', async () => {
    await fc.assert(
      fc.property(fc.nat(40), fc.bigInt(2n ** 53n + 1n, 2n ** 64n - 1n), (pad, n) => {
        expect(parseJson(`["${'x'.repeat(pad)}",${n}]`)).toEqual(['x'.repeat(pad), n])
      }),
    )
  })
})

describe('scanning', () => {
  const object = fc
    .tuple(
      fc.uniqueArray(fc.tuple(key, jsonText), { maxLength: 6, selector: ([name]) => name }),
      space,
    )
    .map(([members, gap]) => ({
      members,
      text: `${gap}{${gap}${members.map(([name, value]) => `${JSON.stringify(name)}${gap}:${gap}${value}`).join(`${gap},${gap}`)}${gap}}`,
      gap,
    }))

  it('visits each member of an object with its key and its exact text', async () => {
    await fc.assert(
      fc.property(object, ({ members, text }) => {
        const seen: [string, string][] = []
        const end = scanObject(`${text}!`, 0, (name, from, to) =>
          seen.push([name, text.slice(from, to)]),
        )
        expect(seen).toEqual(members)
        expect(end).toBe(text.length)
      }),
      { numRuns: sampled(500) },
    )
  })

  it('decodes escaped keys', () => {
    const seen: string[] = []
    scanObject('{"\\u0061\\"":1,"\\\\":2,"__proto__":3}', 0, (name) => seen.push(name))
    expect(seen).toEqual(['a"', '\\', '__proto__'])
  })

  it('visits each element of an array with its exact text', async () => {
    await fc.assert(
      fc.property(fc.array(jsonText, { maxLength: 6 }), space, (items, gap) => {
        const text = `[${gap}${items.join(`${gap},${gap}`)}${gap}]`
        const seen: string[] = []
        const end = scanArray(text, 0, (from, to) => seen.push(text.slice(from, to)))
        expect(seen).toEqual(items)
        expect(end).toBe(text.length)
      }),
      { numRuns: sampled(500) },
    )
  })

  it('extracts the value that starts at an offset', async () => {
    await fc.assert(
      fc.property(jsonText, (text) => {
        expect(valueText(`[${text},1]`, 1)).toBe(text)
      }),
    )
  })

  it('slices along a path, and the last of duplicate keys wins as it does for JSON.parse', async () => {
    expect(sliceAt('{"a":{"b":1.0}}', ['a', 'b'])).toBe('1.0')
    expect(sliceAt('{"a":1,"a":2}', ['a'])).toBe('2')
    expect(sliceAt('{"__proto__":{"x":-0}}', ['__proto__', 'x'])).toBe('-0')
    expect(sliceAt('{"a":[1]}', ['a', '0'])).toBeUndefined()
    expect(sliceAt('{"a":1}', ['b'])).toBeUndefined()
    expect(sliceAt('[1]', [])).toBe('[1]')
    await fc.assert(
      fc.property(object, ({ members, text }) => {
        for (const [name, value] of members) expect(sliceAt(text, [name])).toBe(value)
      }),
    )
  })

  it('replaces strings and nothing else', async () => {
    expect(
      replaceStrings('{"a": ["a", {"a" : "a"}], "b": 1.0}', (value) =>
        value === 'a' ? '[2.0]' : undefined,
      ),
    ).toBe('{"a": [[2.0], {"a" : [2.0]}], "b": 1.0}')
    await fc.assert(
      fc.property(jsonText, (text) => {
        expect(replaceStrings(text, () => undefined)).toBe(text)
        const seen: string[] = []
        replaceStrings(text, (value) => {
          seen.push(value)
          return undefined
        })
        const strings: string[] = []
        JSON.parse(text, (_key, value: unknown) => {
          if (typeof value === 'string') strings.push(value)
          return value
        })
        expect(seen.toSorted()).toEqual(strings.toSorted())
      }),
    )
  })
})

describe('floatText', () => {
  it.each([
    [1, '1.0'],
    [-0, '-0.0'],
    [0, '0.0'],
    [1e15, '1000000000000000.0'],
    [1e16, '1e+16'],
    [1.2345678901234568e17, '1.2345678901234568e+17'],
    [0.00001, '0.00001'],
    [1e-6, '1e-6'],
    [1.5e-10, '1.5e-10'],
    [120.25, '120.25'],
    [Number.NaN, 'null'],
  ])('prints %d as %s', (value, text) => {
    expect(floatText(value)).toBe(text)
  })

  it('reads back as the same number and looks like a float', async () => {
    await fc.assert(
      fc.property(fc.double({ noNaN: true, noDefaultInfinity: true }), (value) => {
        expect(Number(floatText(value))).toBe(value)
        expect(floatText(value)).toMatch(/[.e]/)
      }),
    )
  })
})

describe('value hashes', () => {
  it.each([
    [{ v: 1 }, 'afbf9d0f3560b0fd'],
    [{ v: float(1) }, 'f3c8be97307d3826'],
    [{ n: 1.5 }, 'cb14d55cfe562fd6'],
  ])('distinguish integers from floats: %o', (value, digest) => {
    expect(createHash('sha256').update(encodeJson(value)).digest('hex').slice(0, 16)).toBe(digest)
    expect(
      createHash('sha256')
        .update(canonicalJson(new RawJson(encodeJson(value))))
        .digest('hex')
        .slice(0, 16),
    ).toBe(digest)
  })
})
