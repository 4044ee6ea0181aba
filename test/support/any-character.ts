import fc from 'fast-check'

const SURROGATES_BEGIN = 0xd800
const SURROGATES = 0x800
const CHARACTERS = 0x110000 - SURROGATES

/**
 * Any character of Unicode, as unit of `fc.string`. The unit `binary` of fast-check has the same
 * ones, and begins with a table of all million of them, which takes each process more than a
 * second.
 */
export const anyCharacter = fc
  .nat(CHARACTERS - 1)
  .map((index) => String.fromCodePoint(index < SURROGATES_BEGIN ? index : index + SURROGATES))
