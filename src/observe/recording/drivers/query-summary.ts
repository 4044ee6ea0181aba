/**
 * Reduces a SQL statement to its verbs and tables, such as `INSERT archive SELECT orders`. This is
 * `db.query.summary` of OpenTelemetry's semantic conventions. A verb comes from a fixed list, and a
 * name only from a place where the grammar allows no value.
 */
import { copiedText } from '../../../core/base/index.ts'
import { SQL_CHARACTERS_MAX, type SqlDialect, type SqlToken, SqlTokens } from './sql-tokens.ts'

/**
 * Where the reader is within one pair of parentheses:
 * - `start`: a verb may follow;
 * - `with`: in the named queries before the verb;
 * - `columns`: before the `FROM` of a query;
 * - `table`: a table may follow;
 * - `tables`: a comma or a `JOIN` leads to another table;
 * - `object`: after a verb that is followed by the kind of its object;
 * - `rest`: only a further `SELECT` counts;
 * - `ignored`: nothing counts, not even in parentheses.
 */
type Place = 'start' | 'with' | 'columns' | 'table' | 'tables' | 'object' | 'rest' | 'ignored'

const wordsOf = (text: string): ReadonlySet<string> => new Set(text.split(/\s+/))
const leadingTo = (place: Place, verbs: string): [string, Place][] =>
  [...wordsOf(verbs)].map((verb) => [verb, place])

const VERBS: ReadonlyMap<string, Place> = new Map([
  ...leadingTo('columns', 'SELECT DELETE'),
  ...leadingTo('table', 'INSERT UPDATE MERGE REPLACE TRUNCATE LOCK CALL'),
  ...leadingTo('object', 'CREATE ALTER DROP'),
  ...leadingTo(
    'ignored',
    `BEGIN START COMMIT END ROLLBACK SAVEPOINT RELEASE SET RESET SHOW USE EXPLAIN ANALYZE VACUUM
    REINDEX REFRESH COPY LOAD GRANT REVOKE LISTEN UNLISTEN NOTIFY PREPARE EXECUTE DEALLOCATE
    DECLARE FETCH CLOSE DISCARD DO UNLOCK VALUES`,
  ),
])
const NESTED_VERBS = wordsOf('SELECT INSERT UPDATE DELETE MERGE')
const BEFORE_TABLE = wordsOf(
  'INTO ONLY LATERAL TABLE TABLES IF NOT EXISTS IGNORE LOW_PRIORITY HIGH_PRIORITY DELAYED',
)
const AFTER_TABLES = wordsOf(
  `WHERE GROUP ORDER HAVING WINDOW LIMIT OFFSET FETCH FOR INTO VALUES VALUE RETURNING CONFLICT
  DUPLICATE WHEN`,
)
const WORDS_MAX = 12
const SUMMARY_CHARACTERS_MAX = 255
const DEPTH_MAX = 64
const KNOWN_MAX = 1_000
const KNOWN_CHARACTERS_MAX = 500_000

/** This is only a guess, because it also matches inside a quoted name. */
const FIRST_VALUE = /'|\/\*|[ =(,]\d{3}/

interface Reading {
  readonly summary: string | undefined
  /** Whether the summary stays the same if a value follows this text. */
  readonly isFinal: boolean
}

/** Remembers a statement up to its first value, because that part comes again. */
export class QuerySummaries {
  readonly #dialect: SqlDialect
  readonly #known = new Map<string, Reading>()
  #knownCharacters = 0

  constructor(dialect: SqlDialect) {
    this.#dialect = dialect
  }

  /** Returns undefined unless the statement begins with a known verb. */
  of(sql: unknown): string | undefined {
    if (typeof sql !== 'string') return undefined
    const known = sql.length > SQL_CHARACTERS_MAX ? undefined : this.#known.get(sql)
    if (known !== undefined) return known.summary
    const valueAt = sql.slice(0, SQL_CHARACTERS_MAX).search(FIRST_VALUE)
    if (valueAt > 0) {
      const start = sql.slice(0, valueAt)
      const { isFinal, summary } = this.#known.get(start) ?? this.#read(start)
      if (isFinal) return summary
    }
    return this.#read(sql).summary
  }

  #read(sql: string): Reading {
    const tokens = new SqlTokens(sql, this.#dialect)
    const reader = new StatementReader(tokens)
    // A slice would keep the whole statement in memory.
    const summary = copiedText(reader.read().join(' '), SUMMARY_CHARACTERS_MAX) || undefined
    const reading = { summary, isFinal: tokens.isFreeOfValues && reader.endsAtValue }
    if (tokens.isFreeOfValues && summary !== undefined) this.#remember(sql, reading)
    return reading
  }

  #remember(sql: string, reading: Reading): void {
    this.#knownCharacters += sql.length
    if (this.#known.size >= KNOWN_MAX || this.#knownCharacters > KNOWN_CHARACTERS_MAX) {
      this.#known.clear()
      this.#knownCharacters = sql.length
    }
    this.#known.set(copiedText(sql), reading)
  }
}

class StatementReader {
  readonly #tokens: SqlTokens
  readonly #words: string[] = []
  /** The places at which the open parentheses continue. */
  readonly #outer: Place[] = []
  #place: Place = 'start'
  #verbAt = 0
  #previousWord = ''
  #hasTable = false
  /** The token that was read to find the end of a table's name. */
  #ahead: SqlToken | undefined

  constructor(tokens: SqlTokens) {
    this.#tokens = tokens
  }

  read(): string[] {
    while (this.#outer.length < DEPTH_MAX) {
      const token = this.#ahead ?? this.#tokens.next()
      this.#ahead = undefined
      // If the quotes do not pair up, what has looked like a name may be a part of a value.
      if (token === 'unclosed') return this.#words.slice(0, 1)
      if (token === 'end' || (token === 'string' && this.endsAtValue)) break
      const word = token === 'word' ? this.#tokens.text.toUpperCase() : ''
      if (token === 'word') this.#word(word)
      else if (token === 'sign') this.#sign(this.#tokens.text)
      else if (token === 'name' && this.#place === 'table') this.#table(token)
      else this.#other()
      this.#previousWord = word
    }
    return this.#words
  }

  /** The rest of such a statement is mostly data, which is costly to read and may be unescaped. */
  get endsAtValue(): boolean {
    const place = this.#outer[0] ?? this.#place
    if (!this.#hasTable || place === 'with' || place === 'start') return false
    return place === 'rest' || place === 'ignored' || this.#outer.length === 0
  }

  #word(word: string): void {
    const place = this.#place
    if (place === 'ignored') return
    if (word === 'SELECT') return this.#verb(word)
    switch (place) {
      case 'start':
        return this.#firstWord(word)
      case 'with':
        if (NESTED_VERBS.has(word)) this.#verb(word)
        return
      case 'columns':
        if (word === 'FROM' && this.#previousWord !== 'DISTINCT') this.#place = 'table'
        else if (word === 'WHERE') this.#place = 'rest'
        return
      case 'table':
        if (word === 'WITH' || word === 'VALUES') this.#firstWord(word)
        else if (!BEFORE_TABLE.has(word)) this.#table('word')
        return
      case 'tables':
        return this.#afterTable(word)
      case 'object':
        this.#place = word === 'TABLE' ? 'table' : 'ignored'
        return
      case 'rest':
        return
    }
  }

  #firstWord(word: string): void {
    if (word === 'WITH') this.#place = 'with'
    else if (this.#outer.length === 0 && VERBS.has(word)) this.#verb(word)
    // Elsewhere, INSERT is a function of MySQL.
    else if (this.#outer.at(-1) === 'with' && NESTED_VERBS.has(word)) this.#verb(word)
    else this.#place = this.#outer.length === 0 ? 'ignored' : 'rest'
  }

  #afterTable(word: string): void {
    if (word === 'JOIN' || word === 'STRAIGHT_JOIN') this.#place = 'table'
    else if (word === 'SET') this.#place = 'columns'
    else if (AFTER_TABLES.has(word)) this.#place = 'rest'
  }

  #sign(sign: string): void {
    const place = this.#place
    if (sign === '(' || sign === '[') this.#open(sign)
    else if (sign === ')' || sign === ']') this.#place = this.#outer.pop() ?? 'ignored'
    else if (sign === ',' && place === 'tables') this.#place = 'table'
    else if (sign === ';' && this.#outer.length === 0) this.#place = 'start'
    else if (sign === '.') this.#skipColumn()
    else this.#other()
  }

  #open(sign: string): void {
    const place = this.#place
    this.#outer.push(place === 'table' ? 'tables' : place)
    if (sign === '[') this.#place = 'ignored'
    else if (place !== 'table' && place !== 'ignored') this.#place = 'start'
  }

  /** After a dot, even a keyword is the name of a column. */
  #skipColumn(): void {
    const token = this.#tokens.next()
    if (token !== 'word') this.#ahead = token
  }

  #other(): void {
    if (this.#place === 'table') this.#place = 'tables'
    else if (this.#place === 'start') this.#firstWord('')
  }

  #verb(verb: string): void {
    this.#place = VERBS.get(verb) ?? 'ignored'
    if (this.#words[this.#verbAt] !== verb && this.#words.length < WORDS_MAX)
      this.#verbAt = this.#words.push(verb) - 1
  }

  /** Only the last part of a name is kept, because a schema is often named after its tenant. */
  #table(first: SqlToken): void {
    const tokens = this.#tokens
    this.#place = VERBS.get(this.#words[this.#verbAt] ?? '') === 'object' ? 'ignored' : 'tables'
    this.#hasTable = true
    for (let token = first; token === 'word' || token === 'name'; token = this.#ahead) {
      const name = token === 'name' ? tokens.text.slice(1, -1) : tokens.text
      this.#ahead = tokens.next()
      if (this.#ahead !== 'sign' || tokens.text !== '.') return this.#addTable(name)
      this.#ahead = tokens.next()
    }
  }

  #addTable(name: string): void {
    if (this.#words.length >= WORDS_MAX || this.#tokens.isAtCut) return
    const shown = withoutIds(name)
    if (!this.#words.includes(shown, this.#verbAt)) this.#words.push(shown)
  }
}

/** A table may be named after a customer's id or a day, as in `orders_1042`. */
export function withoutIds(name: string): string {
  if (!/^[\w$:\u00c0-\u1fff\u3040-\ud7a3]{1,64}$/.test(name)) return '?'
  if (!/\d/.test(name)) return name
  const isPlain = (part: string): boolean => /^(?:\D+(?:\d\D*)?)?$/.test(part)
  return name
    .split('_')
    .map((part) => (isPlain(part) ? part : '?'))
    .join('_')
}
