/**
 * Texts that are easy to send and are known to be expensive for some parsers: runs of one
 * character, endless brackets, and large numbers of small items. Each shape is also available as a
 * JSON value. Its characters are chosen at random.
 */
import type { Random } from '../../../src/core/base/index.ts'

export interface Shape {
  readonly name: string
  /** Returns JSON text of about `length` characters. */
  json(random: Random, length: number): string
}

/**
 * Returns the shape as plain text. If the shape is not a JSON string, its JSON source serves as the
 * text.
 */
export function textOf(json: string): string {
  return json.startsWith('"') ? (JSON.parse(json) as string) : json
}

const texts: Readonly<Record<string, readonly string[]>> = {
  blanks: [' ', '\t', ' \t', '\u00a0'],
  'line ends': ['\n', ' \n', '\r\n', '\u2028'],
  digits: ['9', '0', '1'],
  'round brackets': ['(', ')', '()'],
  quotes: ['"', "'", '`', '"x'],
  backslashes: ['\\', '\\"', '\\\\n'],
  dots: ['.', 'a.', '..a'],
  wildcards: ['*.', '#.', '*.#.'],
  'a long name': ['x', 'ab', 'é', '東'],
  'halves of characters': ['\ud83d', '\udc4d', '\ud83dx'],
  bounds: ['>=1,', '<2,', 'version', ','],
  'escape sequences': ['\u001b[2J', '\u0000', '\u202e'],
  'percent signs': ['%', '%20', '%25%'],
}

const values: Readonly<Record<string, (index: number) => string>> = {
  'a wide object': (index) => `"k${index}":${index}`,
  'numbers as keys': (index) => `"${index * 7}":"x"`,
  'keys with escapes': (index) => `"\\n${index}":1.0`,
  'one key many times': () => '"a":[]',
  'a long list': () => '1',
  'floats in a list': (index) => `${index}.0`,
  'names in a list': (index) => `"n${index}"`,
}

function textShape(name: string, units: readonly string[]): Shape {
  return {
    name,
    json(random, length) {
      const unit = units[random.int(units.length)] as string
      const run = unit.repeat(Math.ceil(length / (JSON.stringify(unit).length - 2)))
      // A run at the very end of a text is often cheap. A run followed by another character is what
      // makes parsers backtrack.
      return JSON.stringify(`a${run}${random.int(2) === 0 ? 'b' : ''}`)
    },
  }
}

function valueShape(name: string, member: (index: number) => string): Shape {
  const isObject = member(1).includes(':')
  return {
    name,
    json(_random, length) {
      const members: string[] = []
      for (let held = 0; held < length; held += (members.at(-1) as string).length + 1)
        members.push(member(members.length))
      return isObject ? `{${members.join(',')}}` : `[${members.join(',')}]`
    },
  }
}

const nested: readonly Shape[] = [
  {
    name: 'lists in lists',
    json: (_random, length) => '['.repeat(length / 2) + ']'.repeat(length / 2),
  },
  {
    name: 'objects in objects',
    json: (_random, length) => `${'{"a":'.repeat(length / 6)}1${'}'.repeat(length / 6)}`,
  },
]

export const SHAPES: readonly Shape[] = [
  ...Object.entries(texts).map(([name, units]) => textShape(name, units)),
  ...Object.entries(values).map(([name, member]) => valueShape(name, member)),
  ...nested,
]
