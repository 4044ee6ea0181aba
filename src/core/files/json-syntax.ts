/**
 * Locates the syntax error in a text that is not valid JSON.
 *
 * The error of `JSON.parse` quotes the surrounding text, which may be a secret, and often gives no
 * line number. `JSON.parse` also silently uses the last value if an object has a duplicate key.
 */
import { printable } from '../base/index.ts'

export interface SyntaxMistake {
  readonly offset: number
  /** Describes the mistake, for example `expected a value` or `the key "port" is there twice`. */
  readonly what: string
  /** True if the mistake is a duplicate key and not a syntax error. */
  readonly isDuplicate?: boolean
}

/**
 * Returns the first mistake, or undefined if the text is valid JSON (RFC 8259) without duplicate
 * keys.
 */
export function findJsonMistake(text: string): SyntaxMistake | undefined {
  return new JsonSyntax(text).firstMistake()
}

/**
 * An object or array that is still open: the character that closes it, and the keys seen so far.
 */
interface OpenBracket {
  readonly close: '}' | ']'
  readonly keys: Set<string>
}

class JsonSyntax {
  readonly #text: string
  readonly #open: OpenBracket[] = []
  #at = 0
  #expects: 'value' | 'value or end' | 'key' | 'key or end' | 'end' = 'value'

  constructor(text: string) {
    this.#text = text
  }

  firstMistake(): SyntaxMistake | undefined {
    for (;;) {
      this.#take(SPACE)
      const next = this.#text[this.#at]
      const close = this.#open.at(-1)?.close
      if (next === undefined && close === undefined && this.#expects === 'end') return undefined
      const mistake = this.#readNext(next, close)
      if (mistake !== undefined) return mistake
    }
  }

  #readNext(next: string | undefined, close: string | undefined): SyntaxMistake | undefined {
    if (this.#expects.endsWith('end') && next === close && close !== undefined) {
      this.#at++
      this.#open.pop()
      this.#expects = 'end'
      return undefined
    }
    if (this.#expects === 'end') return this.#readComma(next, close)
    if (this.#expects.startsWith('key')) return this.#readKey()
    if (next === '{' || next === '[') {
      this.#at++
      this.#open.push({ close: next === '{' ? '}' : ']', keys: new Set() })
      this.#expects = next === '{' ? 'key or end' : 'value or end'
      return undefined
    }
    if (!this.#takeString() && !this.#take(SCALAR))
      return this.#mistake(this.#expects === 'value' ? 'a value' : 'a value, or "]"')
    this.#expects = 'end'
    return undefined
  }

  #readComma(next: string | undefined, close: string | undefined): SyntaxMistake | undefined {
    if (close === undefined) return this.#mistake('nothing more')
    if (next !== ',') return this.#mistake(`"," or "${close}"`)
    this.#at++
    this.#expects = close === '}' ? 'key' : 'value'
    return undefined
  }

  #readKey(): SyntaxMistake | undefined {
    const start = this.#at
    if (!this.#takeString())
      return this.#mistake(
        this.#expects === 'key' ? 'a key in double quotes' : 'a key in double quotes, or "}"',
      )
    const key = JSON.parse(this.#text.slice(start, this.#at)) as string
    const keys = this.#open.at(-1)?.keys
    if (keys?.has(key)) {
      const what = `the key "${printable(key, KEY_SHOWN_MAX)}" appears twice`
      return { offset: start, what, isDuplicate: true }
    }
    keys?.add(key)
    this.#take(SPACE)
    if (this.#text[this.#at] !== ':') return this.#mistake('":"')
    this.#at++
    this.#expects = 'value'
    return undefined
  }

  #take(pattern: RegExp): boolean {
    pattern.lastIndex = this.#at
    if (!pattern.test(this.#text)) return false
    this.#at = pattern.lastIndex
    return true
  }

  #takeString(): boolean {
    const start = this.#at
    if (this.#text[start] !== '"') return false
    for (this.#at++; this.#text[this.#at] !== '"';) {
      if (this.#take(PLAIN_CHARACTERS) || this.#take(ESCAPE)) continue
      this.#at = start
      return false
    }
    this.#at++
    return true
  }

  #mistake(expected: string): SyntaxMistake {
    return { offset: this.#at, what: `expected ${expected}${hint(this.#text, this.#at)}` }
  }
}

const KEY_SHOWN_MAX = 60

/**
 * Returns a hint for truncated text and for notation borrowed from other languages, such as
 * comments or single quotes.
 */
function hint(text: string, at: number): string {
  const next = text[at] ?? ''
  if (next === '') return text.trim() === '' ? '; the text is empty' : '; the text ends here'
  if (next === '/' || next === '#') return '; JSON has no comments'
  if ((next === '}' || next === ']') && /,\s*$/.test(text.slice(Math.max(0, at - BEFORE_MAX), at)))
    return '; remove the comma before it'
  if (next !== '' && "'`‘’“”".includes(next))
    return '; strings and keys must be in straight double quotes'
  return ''
}

/** How many characters to search backwards for a trailing comma. */
const BEFORE_MAX = 200

const SPACE = /[ \t\r\n]*/y
const PLAIN_CHARACTERS = /[ !#-[\]-\uffff]+/y
const ESCAPE = /\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})/y
const SCALAR = /(?:-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null)(?![\w.+-])/y
