/**
 * Makes untrusted text safe to show on a terminal or in a message. The result is one line of
 * limited length, without characters that move the cursor, change colours or reverse the writing
 * direction. The running time depends on the length of the output, not of the input.
 */

/** The default maximum number of characters shown. */
const SHOWN_MAX = 200

/**
 * Matches control characters, all kinds of line endings, bidirectional marks and overrides, lone
 * surrogates, and invisible characters.
 */
const UNPRINTABLE =
  /[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\u061c\u200b-\u200f\u202a-\u202e\u2060-\u2069\ufeff\ufff9-\ufffb\u{e0000}-\u{e007f}]/gu

/**
 * Returns at most `max` characters of `text`, followed by its full length if it was truncated.
 * Unprintable characters are replaced by escapes such as `\n` and `\u001b`.
 */
export function printable(text: string, max: number = SHOWN_MAX): string {
  if (text.length <= max) return escaped(text)
  const shown = text.slice(0, endsInHalf(text, max) ? max - 1 : max)
  return `${escaped(shown)}… (${text.length} characters)`
}

/**
 * Returns equivalent JSON in which every character that {@link printable} would escape is escaped.
 * This is needed because JSON leaves some characters unescaped that terminals act on, such as
 * U+009B. Whitespace between tokens is preserved.
 */
export function printableJson(json: string): string {
  return json.replace(UNPRINTABLE, (character) => {
    if (character === '\n' || character === '\r' || character === '\t') return character
    return Array.from(
      { length: character.length },
      (_, at) => `\\u${character.charCodeAt(at).toString(16).padStart(4, '0')}`,
    ).join('')
  })
}

function escaped(text: string): string {
  return text.replace(UNPRINTABLE, (character) => SHORT.get(character) ?? escapeOf(character))
}

const SHORT: ReadonlyMap<string, string> = new Map([
  ['\n', '\\n'],
  ['\r', '\\r'],
  ['\t', '\\t'],
])

function escapeOf(character: string): string {
  const point = character.codePointAt(0) ?? 0
  return point > 0xffff ? `\\u{${point.toString(16)}}` : `\\u${point.toString(16).padStart(4, '0')}`
}

/** Returns whether cutting the text at `end` would split a surrogate pair. */
function endsInHalf(text: string, end: number): boolean {
  const last = text.charCodeAt(end - 1)
  return last >= 0xd800 && last < 0xdc00
}
