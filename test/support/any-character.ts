import * as fc from 'fast-check'

const SURROGATES_BEGIN = 0xd800
const SURROGATES = 0x800
const CHARACTERS = 0x110000 - SURROGATES

/**
 * Generates any Unicode character, for use as the unit of `fc.string`. The `binary` unit of
 * fast-check covers the same characters, but first builds a table of all million of them, which
 * takes more than a second in each process.
 */
export const anyCharacter = fc
  .nat(CHARACTERS - 1)
  .map((index) => String.fromCodePoint(index < SURROGATES_BEGIN ? index : index + SURROGATES))
