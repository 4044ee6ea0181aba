/**
 * Escapes all non-ASCII characters in code that has no comments, where such characters occur only
 * in literals. Node.js stores a text with even one of them at two bytes per character, which
 * doubles the memory that a module uses. This must be the last step, because printing a file turns
 * the escapes back into characters.
 */
export function inAscii(code: string): string {
  return code.replace(
    /[\u0080-\uffff]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}
