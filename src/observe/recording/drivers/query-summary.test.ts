import { describe, expect, it } from 'vitest'
import { createSeededRandom } from '../../../core/base/index.ts'
import { QuerySummaries } from './query-summary.ts'
import { redisSummary } from './redis-summary.ts'
import { SQL_CHARACTERS_MAX, type SqlDialect, SqlTokens } from './sql-tokens.ts'

const SUMMARIES = { postgres: new QuerySummaries('postgres'), mysql: new QuerySummaries('mysql') }
const summaryOf = (sql: string, dialect: SqlDialect = 'postgres') => SUMMARIES[dialect].of(sql)

it.each([
  ['select 1', 'SELECT'],
  ['SELECT "o"."id" FROM "ada"."order" "o" LEFT JOIN line l ON l.o = o.id', 'SELECT order line'],
  ['select * from a x, b, a y order by c, d for update', 'SELECT a b'],
  ['select t.from, extract(day from at), a is distinct from "ada" from t', 'SELECT t'],
  ['select * from (select x, y from a) s, (b join c using (x, y))', 'SELECT a b c'],
  ['select * from a where x in (select y from b) union select * from c', 'SELECT a b c'],
  ['select * from a join b on x = any(array[y, z]) and y = array[1, ada]', 'SELECT a b'],
  ["/* a='b' */ select f('it''s') -- from ada\r\n from a", 'SELECT a'],
  ['insert into a (x, y) select x, y from b', 'INSERT a SELECT b'],
  ['insert into a values ($1), (ada) on conflict (x) do update set x = 1, y = 2', 'INSERT a'],
  ['update only a set x = 1, y = "ada" from b', 'UPDATE a b'],
  ["with x as (delete from a where k = 'k') update b set y = 1", 'DELETE a UPDATE b'],
  ['begin; lock table a in share mode; commit', 'BEGIN LOCK a COMMIT'],
  ['alter table if exists a add x int, add y int', 'ALTER a'],
  ['select * from orders_1042, oauth2_keys, "ada@shop.test"', 'SELECT orders_? oauth2_keys ?'],
  ['revoke select on a from ada', 'REVOKE'],
  ['create role ada', 'CREATE'],
  ['select 1000 from a', 'SELECT a'],
  ['select 1000 from b "b 1000" join c on x = 1000', 'SELECT b c'],
  ['with x as (select y from a) /* ada */ update b set y = 1', 'SELECT a UPDATE b'],
  ['savepoint ada', 'SAVEPOINT'],
  ["select 'O'Brien from Paris' from a", 'SELECT'],
  ["select 'the kids' from Paris' from a", 'SELECT'],
  ['ada', undefined],
])('summarises %j', (sql, summary) => {
  expect(summaryOf(sql)).toBe(summary)
})

it.each([
  ['select "from ada" # from ada\n from `shop`.`orders`', 'SELECT orders'],
  ['select /*+ MAX_EXECUTION_TIME(9) */ insert(a, 1, 2, b) from "ada"', 'SELECT'],
  ['insert ignore into a set x = ?, y = ? on duplicate key update x = 1, y = 2', 'INSERT a'],
  ['select * from ?? where x = ?', 'SELECT'],
])('summarises %j of MySQL', (sql, summary) => {
  expect(summaryOf(sql, 'mysql')).toBe(summary)
})

describe.each(['postgres', 'mysql'] as const)('a generated statement of %s', (dialect) => {
  const PIECES = [
    ...["'", '"', '`', '\\', '$$', '$q$', '--', '#', '/*', '*/', '\n', '\r', '(', ')', ';', ' '],
    ...[' from marker ', ' join marker ', ', marker ', '; update marker ', ' from "marker" '],
  ]
  const doubled = (quote: string) => (text: string) =>
    quote + text.replaceAll(quote, quote + quote) + quote
  const escaped = (quote: string) => (text: string) =>
    quote + text.replace(/['"\\]/g, '\\$&') + quote
  const flat = (text: string) => text.replaceAll('*', '')
  const QUOTINGS: Record<SqlDialect, ((text: string) => string)[]> = {
    postgres: [
      doubled("'"),
      doubled('"'),
      (text) => `E${escaped("'")(text)}`,
      (text) => `U&${doubled("'")(text)}`,
      (text) => `$é$${text}$é$`,
      (text) => `1 # ${doubled("'")(text)}`,
      (text) => `1 /* ${flat(text)} */`,
      (text) => `1 /* /* */ ${flat(text)} */`,
      (text) => `--${text.replace(/[\r\n]/g, '')}\r${doubled("'")(text)}`,
    ],
    mysql: [
      ...["'", '"'].flatMap((quote) => [doubled(quote), escaped(quote)]),
      (text) => `_utf8${escaped("'")(text)}`,
      (text) => `1--${doubled("'")(text)}`,
      (text) => `/*!50000 ${doubled("'")(text)} */`,
      (text) => `1 /* /* ${flat(text)} */`,
      (text) => `1 #${text.replaceAll('\n', '')}\n`,
      (text) => `1 -- ${text.replaceAll('\n', '')}\n`,
    ],
  }
  const STATEMENTS = [
    'select %, trim(% from %) from a join b on x = % where y = %',
    'select % from a',
    'with a as (select % from b where x = %) delete from a where y = %',
    'insert into a values (%, %), (%); select % from b',
    'update a set x = %, y = (select % from b)',
    'set x = %; select * from (values (%), (%)) v, a',
  ]

  it('shows none of its values, however they are quoted and wherever it is cut', () => {
    const random = createSeededRandom(dialect, () => 0)
    const pick = <T>(all: readonly T[]) => all[random.int(all.length)] as T
    const value = () => Array.from({ length: 1 + random.int(6) }, () => pick(PIECES)).join('')
    const words = new Set<string>()
    for (let round = 0; round < 10_000; round++) {
      const sql = pick(STATEMENTS).replace(/%/g, () => pick(QUOTINGS[dialect])(value()))
      const padding = round % 50 === 0 ? SQL_CHARACTERS_MAX - random.int(sql.length) : 0
      for (const word of summaryOf(' '.repeat(padding) + sql, dialect)?.split(' ') ?? [])
        words.add(word.includes('marker') ? sql : word)
    }
    expect([...words].sort()).toEqual(['DELETE', 'INSERT', 'SELECT', 'SET', 'UPDATE', 'a', 'b'])
  })
})

it.each([
  ['select x from a where y = $1 limit 10', true],
  ["select 'ada'", false],
  ['select $$ada$$', false],
  ['select 5550100', false],
  ['select 1 /* ada */', false],
  ['select 1 -- ada', false],
])('says whether %j may be remembered', (sql, isFree) => {
  const tokens = new SqlTokens(sql, 'postgres')
  while (tokens.next() !== 'end');
  expect(tokens.isFreeOfValues).toBe(isFree)
})

it.each(['(', "''", '/**/', '--\n', 'x.', 'x,'])(
  'reads only the start of a flood of %j',
  (part) => {
    expect(summaryOf(`select ${part.repeat(100_000)} from a`)).toBe('SELECT')
  },
)

it('names only the Redis commands that it knows', () => {
  const commands = ['get', 'hGetAll', 'json.get', 'ada', 'GET ada']
  expect(commands.map(redisSummary)).toEqual(['GET', 'HGETALL', 'JSON.GET', undefined, undefined])
})
