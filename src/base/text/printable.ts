/**
 * Makes foreign text safe to read on a terminal or in a message: on one line, without characters
 * that move the cursor, change colours or reverse the direction of writing, and not too long. The
 * time this takes grows with the text shown, not with the text given.
 */

/** Characters shown of a text by default. */
const SHOWN_MAX = 200

/**
 * Control characters, line ends of every kind, marks and changes of direction, lone surrogates, and
 * characters without a shape of their own.
 */
const UNPRINTABLE =
  /[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\u061c\u200b-\u200f\u202a-\u202e\u2060-\u2069\ufeff\ufff9-\ufffb\u{e0000}-\u{e007f}]/gu

/**
 * At most `max` characters of `text`, then how many were left out; what can not be printed as its
 * escape: `\n`, `\u001b`.
 */
export function printable(text: string, max: number = SHOWN_MAX): string {
  if (text.length <= max) return escaped(text)
  const shown = text.slice(0, endsInHalf(text, max) ? max - 1 : max)
  return `${escaped(shown)}… (${text.length} characters)`
}

/**
 * JSON text of the same value whose strings hold nothing that {@link printable} would not show:
 * JSON leaves characters raw that terminals act on, such as U+009B. Blanks and line ends between
 * its tokens stay.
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

/** Whether a cut there would separate the two halves of a character. */
function endsInHalf(text: string, end: number): boolean {
  const last = text.charCodeAt(end - 1)
  return last >= 0xd800 && last < 0xdc00
}
