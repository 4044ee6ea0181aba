import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { STATEMENT_CHARACTERS_MAX } from '../../../core/base/index.ts'
import { SQL_CHARACTERS_MAX, type SqlDialect } from './sql-tokens.ts'
import { StatementTexts } from './statement-text.ts'

const TEXTS = { postgres: new StatementTexts('postgres'), mysql: new StatementTexts('mysql') }

it.each([
  [
    'SELECT "o"."id"\n  FROM "order" o WHERE x = $12',
    'SELECT "o"."id" FROM "order" o WHERE x = $12',
  ],
  [
    "select a-1, -2.5e-3, .5, 0x1F from t where b in (1, 'ada', true)",
    'select a-? from t where b in (?)',
  ],
  [
    "update a /* ada */ set x = 'it''s' -- ada\n where y is null",
    'update a set x = ? where y is null',
  ],
  ['select * from orders_1042, "ada@shop.test"', 'select * from orders_?, "?"'],
  ['(select 1) union (select 2);', '(select ?) union (select ?);'],
  ['select x from a where y = $$ada$$', 'select x from a where y = …'],
  ["select 'the kids' from Paris O'Brien'", 'select ? …'],
  ["select 'the kids' from Paris' from a", undefined],
  ['select 1; set role ada', 'select ?; …'],
  ['listen ada', undefined],
])('shows %j without its literals', (sql, text) => {
  expect([TEXTS.postgres.of(sql), TEXTS.postgres.of(sql)]).toEqual([text, text])
})

it('keeps the start and the end of a long statement', () => {
  const text = TEXTS.postgres.of(`select ${'"a"."b", '.repeat(1_000)}c from a where d = $1`)
  expect(text).toHaveLength(STATEMENT_CHARACTERS_MAX)
  expect(text).toMatch(/^select "a"\."b".* … .* from a where d = \$1$/)
})

const PIECES = [
  ...[
    "'",
    '"',
    '`',
    '\\',
    '$$',
    '$q$',
    '$1',
    '--',
    '#',
    '/*',
    '*/',
    '\n',
    '\r',
    '(',
    ')',
    ';',
    ' ',
  ],
  ...['marker', ' marker ', ' 7 ', '; select marker ', ' "marker" '],
]
const doubled = (quote: string) => (text: string) =>
  quote + text.replaceAll(quote, quote + quote) + quote
const escaped = (quote: string) => (text: string) => quote + text.replace(/['"\\]/g, '\\$&') + quote
const comment = (text: string) => `7 /* ${text.replaceAll('*', '')} */`
const QUOTINGS: Record<SqlDialect, ((text: string) => string)[]> = {
  postgres: [
    doubled("'"),
    comment,
    (text) => `E${escaped("'")(text)}`,
    (text) => `U&${doubled("'")(text)}`,
    (text) => `date ${doubled("'")(text)}\n${doubled("'")(text)}::text`,
    (text) => `$é$${text}$é$`,
    (text) => `7 /* /* */ ${text.replaceAll('*', '')} */`,
    (text) => `--${text.replace(/[\r\n]/g, '')}\r${doubled("'")(text)}`,
  ],
  mysql: [
    ...["'", '"'].flatMap((quote) => [doubled(quote), escaped(quote)]),
    comment,
    (text) => `_binary${escaped("'")(text)}`,
    (text) => `7--${doubled("'")(text)}`,
    (text) => `/*!50000 ${doubled("'")(text)} */`,
    (text) => `7 #${text.replaceAll('\n', '')}\n`,
  ],
}
const STATEMENTS = [
  'select %, trim(% from %) from a join b on x = % where y in (%,%)',
  'with a as (select % from b where x=%) delete from a where y = % limit %',
  'insert into a values (%, %), (%); select % from b',
  'update a set x = %, y = (select % from b); set x = marker',
]
const OTHER_LITERALS = ['7', '-77.7', '.7', '7.', '7e7', '7.e+7', '0x7F', '7_777', "x'77'", 'TRUE']

it.each(['postgres', 'mysql'] as const)(
  'keeps no literal of generated SQL of %s',
  async (dialect) => {
    const quoted = fc
      .tuple(
        fc.constantFrom(...QUOTINGS[dialect]),
        fc.array(fc.constantFrom(...PIECES), { maxLength: 6 }),
      )
      .map(([quote, pieces]) => quote(pieces.join('')))
    const values = fc.array(fc.oneof(quoted, fc.constantFrom(...OTHER_LITERALS)), { minLength: 6 })
    const cutAfter = fc.oneof(
      { weight: 20, arbitrary: fc.constant(0) },
      { weight: 1, arbitrary: fc.nat(150) },
    )
    let wholeCount = 0
    const property = fc.property(
      fc.constantFrom(...STATEMENTS),
      values,
      cutAfter,
      (form, all, cut) => {
        let at = 0
        const sql = form.replace(/%/g, () => all[at++] as string)
        const text = TEXTS[dialect].of(' '.repeat(cut && SQL_CHARACTERS_MAX - cut) + sql) ?? ''
        expect(text).not.toMatch(/mark|\d|'|TRUE/)
        if (text !== '' && !text.includes('…')) wholeCount++
      },
    )
    await fc.assert(property, { numRuns: 2_000 })
    expect(wholeCount).toBeGreaterThan(100)
  },
)
