/**
 * Removes the literals and comments from a SQL statement. This is `db.query.text` of
 * OpenTelemetry's semantic conventions, in its sanitized form.
 */
import { copiedText, STATEMENT_CHARACTERS_MAX } from '../../../core/base/index.ts'
import { withoutIds } from './query-summary.ts'
import { SQL_CHARACTERS_MAX, type SqlDialect, type SqlToken, SqlTokens } from './sql-tokens.ts'

/** Other statements take bare words as values, as in `SET ROLE ada` or `LISTEN ada`. */
const SHOWN_VERB = /^(?:SELECT|INSERT|UPDATE|DELETE|MERGE|REPLACE|WITH|CALL|LOCK|TRUNCATE)$/i
const BOOLEAN = /^(?:TRUE|FALSE)$/i
/** The sign, the point and the exponent of a number are tokens of their own. */
const NUMBER = /(?:(?<![\w"`)?] ?)[-+])?\.?\?(?:\.\??)?(?:[-+]\?)?/g
const STRING_PREFIX = /^(?:[BENX]|_\w+)$/i
const PARAMETER = /^\d{1,5}$/
const LIST = /\?(?:, ?\?)+/g
const OMISSION = ' … '
/** An ORM lists its columns first, so most of the room goes to the conditions at the end. */
const HEAD_CHARACTERS = STATEMENT_CHARACTERS_MAX / 4
const KNOWN_CHARACTERS_MAX = 500_000

/** Remembers the statements that have no values, because those come again. */
export class StatementTexts {
  readonly #dialect: SqlDialect
  readonly #known = new Map<string, string>()
  #knownCharacters = 0

  constructor(dialect: SqlDialect) {
    this.#dialect = dialect
  }

  /** Returns undefined unless the statement reads or changes rows. */
  of(sql: unknown): string | undefined {
    if (typeof sql !== 'string') return undefined
    const known = sql.length > SQL_CHARACTERS_MAX ? undefined : this.#known.get(sql)
    if (known !== undefined) return known
    const tokens = new SqlTokens(sql, this.#dialect)
    const whole = withoutLiterals(tokens)
    if (whole === undefined) return undefined
    const text = copiedText(shortened(whole.replace(NUMBER, '?').replace(LIST, '?')))
    if (tokens.isFreeOfValues) this.#remember(sql, text)
    return text
  }

  #remember(sql: string, text: string): void {
    this.#knownCharacters += sql.length
    if (this.#knownCharacters > KNOWN_CHARACTERS_MAX) {
      this.#known.clear()
      this.#knownCharacters = sql.length
    }
    this.#known.set(copiedText(sql), text)
  }
}

function withoutLiterals(tokens: SqlTokens): string | undefined {
  const writer = new TextWriter()
  for (let token = tokens.next(); token !== 'end' && !tokens.isAtCut; token = tokens.next()) {
    if (token === 'unclosed') return undefined
    if (!writer.add(token, tokens)) return writer.cut()
  }
  return tokens.hasReadAll ? writer.whole() : writer.cut()
}

class TextWriter {
  readonly #parts: string[] = []
  #firstStringEnd: number | undefined
  #isAtStart = true
  #previous: SqlToken | undefined

  /** Returns false if the rest of the statement must not be shown. */
  add(token: SqlToken, { followsGap, text }: SqlTokens): boolean {
    const parts = this.#parts
    if (this.#isAtStart && text !== '(' && !SHOWN_VERB.test(text)) return false
    this.#isAtStart = text === ';' || (this.#isAtStart && text === '(')
    const touched = followsGap ? '' : (parts.at(-1) ?? '')
    if (token === 'string' && touched !== '' && this.#previous !== 'sign') {
      parts.pop()
      // The application has not escaped a value such as O'Brien.
      if (!STRING_PREFIX.test(touched)) return false
    }
    if (followsGap && parts.length > 0) parts.push(' ')
    parts.push(touched === '$' && PARAMETER.test(text) ? text : shownToken(token, text))
    if (token === 'string') this.#firstStringEnd ??= parts.length
    this.#previous = token
    return true
  }

  whole(): string | undefined {
    return this.#parts.join('') || undefined
  }

  /** The unread rest may show that the quotes have not paired up, so that words were in a value. */
  cut(): string | undefined {
    const text = this.#parts.slice(0, this.#firstStringEnd).join('').trimEnd()
    return text === '' ? undefined : `${text} …`
  }
}

function shownToken(token: SqlToken, text: string): string {
  if (token === 'sign') return text
  if (token === 'name') return text.charAt(0) + withoutIds(text.slice(1, -1)) + text.charAt(0)
  return token === 'word' && !BOOLEAN.test(text) ? withoutIds(text) : '?'
}

function shortened(text: string): string {
  if (text.length <= STATEMENT_CHARACTERS_MAX) return text
  const tail = text.slice(HEAD_CHARACTERS + OMISSION.length - STATEMENT_CHARACTERS_MAX)
  return text.slice(0, HEAD_CHARACTERS) + OMISSION + tail
}
