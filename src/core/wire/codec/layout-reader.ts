/**
 * Reads text that is expected to have an exact layout. After the first mismatch it reads nothing
 * more and sets `failed`, so a frame decoder needs to check only once at the end instead of after
 * each member.
 */
import { skipJson } from '../fabric/fabric.ts'
import { RawJson } from './json.ts'

export class LayoutReader {
  readonly source: string
  at = 0
  failed = false

  constructor(source: string) {
    this.source = source
  }

  fail(): void {
    this.failed = true
    // Move to the end of the text, so that all further reads find nothing.
    this.at = this.source.length
  }

  passes(expected: string): boolean {
    if (!this.source.startsWith(expected, this.at)) return false
    this.at += expected.length
    return true
  }

  /**
   * Like {@link passes}, but faster when the expected text is long.
   * @param pattern A regular expression with the sticky flag.
   */
  matches(pattern: RegExp): boolean {
    pattern.lastIndex = this.at
    if (!pattern.test(this.source)) return false
    this.at = pattern.lastIndex
    return true
  }

  pass(expected: string): void {
    if (!this.passes(expected)) this.fail()
  }

  /**
   * Reads the rest of a string whose opening quote has been consumed. The string must be non-empty
   * and must contain no escapes.
   */
  text(): string {
    const { source } = this
    const start = this.at
    let end = start
    for (let c = source.charCodeAt(end); c !== QUOTE; c = source.charCodeAt(++end)) {
      // Past the end of the text `c` is NaN, which also fails this comparison.
      if (!(c >= 32) || c === BACKSLASH) {
        this.fail()
        return ''
      }
    }
    if (end === start) this.fail()
    else this.at = end + 1
    return source.slice(start, end)
  }

  textOrNull(): string | null {
    if (this.passes('null')) return null
    this.pass('"')
    return this.text()
  }

  texts(): readonly string[] {
    if (this.passes('[]')) return NO_TEXTS
    this.pass('["')
    const out = [this.text()]
    while (this.passes(',"')) out.push(this.text())
    this.pass(']')
    return out
  }

  /**
   * Reads a list of strings that must be in strictly ascending order, which is how sets are
   * written.
   */
  ascendingTexts(): readonly string[] {
    const texts = this.texts()
    for (let i = 1; i < texts.length; i++) {
      // Non-ASCII strings fail, because sets are sorted by code point and this comparison uses
      // UTF-16 order.
      if ((texts[i - 1] as string) >= (texts[i] as string) || !ASCII.test(texts[i] as string))
        this.fail()
    }
    return texts
  }

  /** Reads any JSON value. If `opening` is given, the value must begin with that character. */
  value(opening?: '[' | '{'): RawJson {
    const start = this.at
    if (this.failed || (opening !== undefined && this.source[start] !== opening)) {
      this.fail()
      return NONE
    }
    try {
      this.at = skipJson(this.source, start)
    } catch {
      this.fail()
      return NONE
    }
    return new RawJson(this.source.slice(start, this.at))
  }

  wholeOrNull(): number | null {
    if (this.passes('null')) return null
    const start = this.at
    const end = this.#digits(start)
    const hasLeadingZero = end - start > 1 && this.source.charCodeAt(start) === 48
    if (end === start || end - start > DIGITS_MAX || hasLeadingZero) {
      this.fail()
      return null
    }
    this.at = end
    return Number(this.source.slice(start, end))
  }

  /** Reads a number without a sign or an exponent. */
  decimal(): number {
    const start = this.at
    let end = this.#digits(start)
    if (end === start) this.fail()
    if (this.source.charCodeAt(end) === 46) {
      const fraction = end + 1
      end = this.#digits(fraction)
      if (end === fraction) this.fail()
    }
    if (this.failed) return 0
    this.at = end
    return Number(this.source.slice(start, end))
  }

  #digits(from: number): number {
    let at = from
    for (let c = this.source.charCodeAt(at); c >= 48 && c <= 57; c = this.source.charCodeAt(++at));
    return at
  }
}

const NO_TEXTS: readonly string[] = Object.freeze([])
const NONE = new RawJson('')
const QUOTE = 34
const BACKSLASH = 92
/** The maximum number of digits in an integer. No hop count has this many. */
const DIGITS_MAX = 9
const ASCII = /^[ -~]*$/
