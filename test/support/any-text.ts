/**
 * Generates strings of arbitrary characters, as well as names of built-in object properties such as
 * `__proto__`.
 */
import * as fc from 'fast-check'
import { anyCharacter } from './any-character.ts'

export function anyText(lengths: fc.StringConstraints = {}): fc.Arbitrary<string> {
  return fc.oneof(fc.string({ ...lengths, unit: anyCharacter }), fc.string(lengths))
}
