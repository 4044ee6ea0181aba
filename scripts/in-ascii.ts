/**
 * Code without comments, in ASCII. Node.js keeps a text with a single other character in two bytes
 * each, which doubles the memory of a module. All of them are in literals. Printing a file turns
 * escapes back into characters, so this comes last.
 */
export function inAscii(code: string): string {
  return code.replace(
    /[\u0080-\uffff]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}
