/**
 * Removes the values from the message of a cause. An application words its own errors, but their
 * causes come from drivers and parsers, which quote whatever a user has sent.
 */

const BLANK = '…'
/** A stored message is cut at this length, possibly inside a value. */
const CHARACTERS_MAX = 1_000
const QUOTED_NAME =
  /(?:\b(?:constraint|column|relation|table|index|schema|database|function|queue|step)|' for key|\(reading) (["'`])[\w.$-]{1,128}\1/gi
/** An apostrophe inside a word opens nothing. */
const OPENING_QUOTE = /["`]|(?<!\w)'/
/** Rows, documents and parameters take up the rest of a message. */
const LISTED_VALUES = /(\)=|row contains |value is (?=\()|params: |\{).*/s
const TOKEN = /(?<![\w"'`.-])[\w-]{20,}|\b\d{7,}\b/g

/** The names of constraints, columns and the like are kept. */
export function withoutValues(message: string): string {
  return withoutQuoted(message.slice(0, CHARACTERS_MAX))
    .replace(LISTED_VALUES, `$1${BLANK}`)
    .replace(/\S+/g, (word) => (word.includes('@') ? BLANK : word))
    .replace(TOKEN, (word) => (/\d/.test(word) ? BLANK : word))
}

/** Servers do not escape the quotation marks in a value, so only the last one surely ends it. */
function withoutQuoted(text: string): string {
  const masked = text.replace(QUOTED_NAME, (name) => name.charAt(0).padEnd(name.length))
  const start = masked.search(OPENING_QUOTE)
  if (start < 0) return text
  const end = Math.max(...['"', "'", '`'].map((mark) => masked.lastIndexOf(mark)))
  const isClosed = end > start && text.length < CHARACTERS_MAX && !/\w/.test(text.charAt(end + 1))
  return (
    text.slice(0, start + 1) + BLANK + text.charAt(start) + (isClosed ? text.slice(end + 1) : '')
  )
}
