import { describe, expect, it } from 'vitest'
import { JsonTextError, parseJsonText } from './json-text.ts'

describe('parseJsonText', () => {
  it('behaves like JSON.parse for valid input', () => {
    expect(parseJsonText(' {"a": [1, null, "x"]}\n')).toEqual({ a: [1, null, 'x'] })
  })

  it('says what is wrong, and where', () => {
    expect(() => parseJsonText('{\n  "a": 1,\n  "a": 2\n}')).toThrow(
      new JsonTextError({ what: 'the key "a" appears twice', isDuplicate: true }, 3, 3),
    )
    expect(() => parseJsonText('{"a": 1,\n}')).toThrow('(line 2, column 1)')
    expect(() => parseJsonText('')).toThrow(
      'expected a value; the text is empty (line 1, column 1)',
    )
  })
})
