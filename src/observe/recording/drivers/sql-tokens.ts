/**
 * Splits the start of a SQL statement into tokens, in one pass. Where the end of a literal or a
 * comment could depend on the server or its settings, it gives up, because a wrong guess would take
 * a value for a name.
 */

export type SqlDialect = 'postgres' | 'mysql'

/** A `name` is a quoted identifier. After `end` or `unclosed`, nothing more may be read. */
export type SqlToken = 'word' | 'name' | 'string' | 'number' | 'sign' | 'end' | 'unclosed'

/** An ORM may list many thousand characters of columns before its first table. */
export const SQL_CHARACTERS_MAX = 32_000
/** A longer number may identify a customer. */
const PLAIN_DIGITS_MAX = 2
const SPACE = 32
const DOLLAR = 36

export class SqlTokens {
  /** Whether it has reached the end without meeting a string, a comment or a long number. */
  isFreeOfValues = false
  /** Whether it has reached the end of the statement, and has not given up before. */
  hasReadAll = false
  readonly #sql: string
  readonly #isMysql: boolean
  readonly #isCut: boolean
  #hasMetValue = false
  #previousEnd = 0
  #start = 0
  #at = 0

  constructor(sql: string, dialect: SqlDialect) {
    this.#isCut = sql.length > SQL_CHARACTERS_MAX
    this.#sql = this.#isCut ? sql.slice(0, SQL_CHARACTERS_MAX) : sql
    this.#isMysql = dialect === 'mysql'
  }

  /** The latest token, with its quotes. */
  get text(): string {
    return this.#sql.slice(this.#start, this.#at)
  }

  /** Whether white space or a comment precedes the latest token. */
  get followsGap(): boolean {
    return this.#start > this.#previousEnd
  }

  next(): SqlToken {
    const sql = this.#sql
    this.#previousEnd = this.#at
    while (this.#at < sql.length) {
      this.#start = this.#at
      const code = sql.charCodeAt(this.#at++)
      if (code <= SPACE) continue
      if (isLetter(code)) return this.#word()
      if (isDigit(code)) return this.#number()
      const token = this.#afterSign(sql.charAt(this.#start))
      if (token !== 'comment') return token
      this.#hasMetValue = true
    }
    this.hasReadAll = !this.#isCut
    this.isFreeOfValues = !this.#hasMetValue && !this.#isCut
    return 'end'
  }

  /** Returns whether the text ends here for the reader, although the statement goes on. */
  get isAtCut(): boolean {
    return this.#isCut && this.#at >= this.#sql.length
  }

  #peek(ahead = 0): number {
    return this.#at + ahead < this.#sql.length ? this.#sql.charCodeAt(this.#at + ahead) : 0
  }

  #word(): SqlToken {
    const sql = this.#sql
    let at = this.#at
    while (at < sql.length && isOfWord(sql.charCodeAt(at))) at++
    this.#at = at
    return 'word'
  }

  #number(): SqlToken {
    while (isDigit(this.#peek()) || isLetter(this.#peek())) this.#at++
    this.#hasMetValue ||= this.#at - this.#start > PLAIN_DIGITS_MAX
    return 'number'
  }

  #afterSign(sign: string): SqlToken | 'comment' {
    switch (sign) {
      case "'":
        return this.#quoted(sign, 'string')
      case '"':
        return this.#quoted(sign, this.#isMysql ? 'string' : 'name')
      case '`':
        return this.#isMysql ? this.#quoted(sign, 'name') : 'end'
      case '$':
        // Anything but a parameter begins a dollar-quoted string.
        return !this.#isMysql && isDigit(this.#peek()) ? 'sign' : 'end'
      case '#':
        return this.#isMysql ? this.#lineComment() : 'sign'
      case '-':
        if (this.#sql[this.#at] !== '-') return 'sign'
        return this.#isMysql && this.#peek(1) > SPACE ? 'end' : this.#lineComment()
      case '/':
        return this.#sql[this.#at] === '*' ? this.#blockComment() : 'sign'
      default:
        return 'sign'
    }
  }

  #quoted(quote: string, token: 'name' | 'string'): SqlToken {
    const sql = this.#sql
    this.#hasMetValue ||= token === 'string'
    for (;;) {
      const end = sql.indexOf(quote, this.#at)
      if (end === -1) return this.#isCut ? 'end' : 'unclosed'
      // The session's settings decide whether a backslash escapes the quote.
      if (sql[end - 1] === '\\') return 'end'
      this.#at = end + 1
      // A letter follows if the application has not escaped a value such as O'Brien.
      if (sql[this.#at] !== quote) return isLetter(this.#peek()) ? 'end' : token
      this.#at++
    }
  }

  #lineComment(): 'comment' | 'end' {
    const end = this.#sql.indexOf('\n', this.#at)
    // Only some servers end a comment at a carriage return.
    if (end === -1 || this.#sql.slice(this.#at, end - 1).includes('\r')) return 'end'
    this.#at = end
    return 'comment'
  }

  /** PostgreSQL nests comments. MySQL runs those with `!`, and reads the strings in a hint. */
  #blockComment(): 'comment' | 'end' {
    const end = this.#sql.indexOf('*/', this.#at + 1)
    if (end === -1) return 'end'
    const content = this.#sql.slice(this.#at + 1, end + 1)
    const isCode = /^[A-Z]?[!+]/.test(content) && /['"`#-]/.test(content)
    if (isCode || content.includes('/*')) return 'end'
    this.#at = end + 2
    return 'comment'
  }
}

/** Both dialects take an underscore and all characters beyond ASCII for letters. */
function isLetter(code: number): boolean {
  return (code >= 97 && code <= 122) || (code >= 65 && code <= 90) || code === 95 || code > 127
}

function isDigit(code: number): boolean {
  return code >= 48 && code <= 57
}

function isOfWord(code: number): boolean {
  return isLetter(code) || isDigit(code) || code === DOLLAR
}
