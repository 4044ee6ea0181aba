import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { sampled } from '../../../test/support/sampled.ts'
import { isJson } from '../base/index.ts'
import { findJsonMistake } from './json-syntax.ts'

describe('JSON syntax errors', () => {
  it.each([
    ['', 0, 'a value'],
    ['{"a": }', 6, 'a value'],
    ['{"a": hunter2}', 6, 'a value'],
    ['{"a": 01}', 6, 'a value'],
    ['{"a": "x\ny"}', 6, 'a value'],
    ['[1, ]', 4, 'a value'],
    ['[,', 1, 'a value, or "]"'],
    ['{a: 1}', 1, 'a key in double quotes, or "}"'],
    ['{"a": 1, }', 9, 'a key in double quotes'],
    ['{"a" 1}', 5, '":"'],
    ['{"a": 1 "b": 2}', 8, '"," or "}"'],
    ['[1}', 2, '"," or "]"'],
    ['{"a": [1', 8, '"," or "]"'],
    ['{} x', 3, 'nothing more'],
  ])('in %j are located at offset %i, where %s was expected', (text, offset, expected) => {
    expect(findJsonMistake(text)).toMatchObject({
      offset,
      what: expect.stringMatching(
        new RegExp(`^expected ${expected.replace(/[^\w\s]/g, '\\$&')}(;|$)`),
      ),
    })
  })

  it.each([
    ['{"a": 1, "b": 2, "a": 3}', 17, 'the key "a" appears twice'],
    ['[{"a": 1}, {"a": 1, "\\u0061": 2}]', 20, 'the key "a" appears twice'],
    ['{"__proto__": 1, "__proto__": 2}', 17, 'the key "__proto__" appears twice'],
    ['{"a": 1, // port\n}', 9, 'expected a key in double quotes; JSON has no comments'],
    ['# port\n{}', 0, 'expected a value; JSON has no comments'],
    ['{"a": 1,\n}', 9, 'expected a key in double quotes; remove the comma before it'],
    ['[1, ]', 4, 'expected a value; remove the comma before it'],
    ['', 0, 'expected a value; the text is empty'],
    ['{"a": 1', 7, 'expected "," or "}"; the text ends here'],
    [
      "{'a': 1}",
      1,
      'expected a key in double quotes, or "}"; strings and keys must be in straight double quotes',
    ],
    ['{"a": “x”}', 6, 'expected a value; strings and keys must be in straight double quotes'],
  ])('in %j are located at offset %i: %s', (text, offset, what) => {
    expect(findJsonMistake(text)).toMatchObject({ offset, what })
  })

  it('do not include equal keys in different objects', () => {
    expect(findJsonMistake('{"a": {"a": 1}, "b": [{"a": 1}, {"a": 2}]}')).toBeUndefined()
  })

  it('can be searched for in long texts', () => {
    expect(findJsonMistake(JSON.stringify({ a: 'x\n'.repeat(1_000_000) }))).toBeUndefined()
  })

  it('are found in exactly the texts that the parser refuses', async () => {
    const piece = fc.constantFrom(
      ...'{}[],:" \n\\u00e1-.eE+',
      '"a"',
      '"a":',
      '0',
      '10',
      'true',
      'null',
      'tru',
      '\u0001',
      '\\n',
      '{"k":[1,2]}',
    )
    const text = fc.oneof(
      fc.array(piece, { maxLength: 12 }).map((pieces) => pieces.join('')),
      fc.json(),
      fc
        .tuple(fc.json(), fc.nat(), piece)
        .map(
          ([json, at, extra]) =>
            json.slice(0, at % (json.length + 1)) + extra + json.slice(at % (json.length + 1)),
        ),
    )
    await fc.assert(
      fc.property(text, (given) => {
        const mistake = findJsonMistake(given)
        if (mistake?.isDuplicate !== true) expect(mistake === undefined).toBe(isJson(given))
      }),
      { numRuns: sampled(2000) },
    )
  })
})
