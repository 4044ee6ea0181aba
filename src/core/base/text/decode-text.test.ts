import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { decodeText, TextEncodingError } from './decode-text.ts'

const utf16le = (text: string): Uint8Array => Buffer.from(`\ufeff${text}`, 'utf16le')

describe('decodeText', () => {
  it('decodes UTF-8 with or without a byte-order mark, and UTF-16 with one, to the same text', async () => {
    await fc.assert(
      fc.property(fc.string({ unit: 'grapheme' }), (text) => {
        fc.pre(!text.startsWith('\ufeff') && !text.includes('\0'))
        const expected = text.replace(/\r\n?/g, '\n')
        expect(decodeText(Buffer.from(text))).toBe(expected)
        expect(decodeText(Buffer.from(`\ufeff${text}`))).toBe(expected)
        expect(decodeText(utf16le(text))).toBe(expected)
        expect(decodeText(Buffer.from(utf16le(text)).swap16())).toBe(expected)
      }),
    )
  })

  it('normalises the line endings of every platform', () => {
    expect(decodeText(Buffer.from('a\r\nb\rc\n'))).toBe('a\nb\nc\n')
  })

  it.each([
    [
      'a code page',
      Buffer.from('name = "x"\ncity = "Z\xfcrich"', 'latin1'),
      'is not UTF-8 (line 2 has the byte 0xfc, as in a Windows or Latin code page): save it as UTF-8',
    ],
    [
      'a file that a power failure has wiped',
      new Uint8Array(400),
      'contains only zero bytes, which can happen after a power failure: restore it from a copy',
    ],
    [
      'UTF-16 without a mark',
      Buffer.from('name', 'utf16le'),
      'looks like UTF-16 without a byte-order mark: save it as UTF-8',
    ],
    ['UTF-32', Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]), 'is UTF-32: save it as UTF-8'],
    [
      'half a character of UTF-16',
      Buffer.from([0xff, 0xfe, 0x61]),
      'begins as UTF-16LE, but is damaged: save it as UTF-8',
    ],
  ])('refuses %s and names the problem', (_, bytes, message) => {
    expect(() => decodeText(bytes)).toThrow(new TextEncodingError(message))
  })
})
