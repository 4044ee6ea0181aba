import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { anyCharacter } from '../../../../test/support/any-character.ts'
import { printable, printableJson } from './printable.ts'

describe('printable', () => {
  it('escapes characters that would control a terminal or forge a line', () => {
    expect(printable('\u001b[2J\u009b1m ok\r\nno findings\t\u202eevil\u200b')).toBe(
      '\\u001b[2J\\u009b1m ok\\r\\nno findings\\t\\u202eevil\\u200b',
    )
    expect(printable('\ud800 alone')).toBe('\\ud800 alone')
  })

  it('leaves ordinary text unchanged', () => {
    for (const text of ['Zürich, 東京, 👩‍🚀'.replace('\u200d', ''), 'C:\\temp "quoted"', ''])
      expect(printable(text)).toBe(text)
  })

  it('truncates long text without splitting a character, and states the original length', () => {
    expect(printable('a'.repeat(300), 5)).toBe('aaaaa… (300 characters)')
    expect(printable('ab👍'.repeat(2), 3)).toBe('ab… (8 characters)')
  })

  it('returns one line of bounded length for any input', async () => {
    await fc.assert(
      fc.property(
        fc.string({ unit: anyCharacter, maxLength: 500 }),
        fc.integer({ min: 1, max: 100 }),
        (text, max) => {
          const shown = printable(text, max)
          expect(shown).not.toMatch(/[\p{Cc}\p{Cs}]/u)
          expect(shown.length).toBeLessThanOrEqual(max * 9 + 30)
        },
      ),
    )
  })
})

describe('printable JSON', () => {
  it('parses to the same value, and contains only printable characters', async () => {
    await fc.assert(
      fc.property(
        fc.jsonValue({ stringUnit: anyCharacter }),
        fc.constantFrom(undefined, 2),
        (value, space) => {
          const json = JSON.stringify(value, null, space)
          const shown = printableJson(json)
          expect(JSON.parse(shown)).toEqual(JSON.parse(json))
          for (const line of shown.split('\n'))
            expect(printable(line, Number.POSITIVE_INFINITY)).toBe(line)
        },
      ),
    )
    expect(printableJson('{"\u009b1m":"\u202e\u{e0041}"}')).toBe(
      '{"\\u009b1m":"\\u202e\\udb40\\udc41"}',
    )
  })
})
