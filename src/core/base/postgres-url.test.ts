import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { PostgresUrlError, parsePostgresUrl, postgresAddresses } from './postgres-url.ts'

it.each([
  ['postgresql://', ':', {}],
  ['postgres://db/shop', 'db:', { dbname: 'shop' }],
  ['postgres://ada:p%40s:s@db:5433', 'db:5433', { user: 'ada', password: 'p@s:s' }],
  ['postgres://ada:p@s+s%@db', 'db:', { user: 'ada', password: 'p@s+s%' }],
  ['postgres://ada:12#34@db', 'db:', { user: 'ada', password: '12#34' }],
  ['postgres://ada:77?x=1@db?sslsni=0', 'db:', { user: 'ada', password: '77?x=1', sslsni: '0' }],
  ['postgres://ada:x?user=y@db', 'db:', { user: 'ada', password: 'x?user=y' }],
  ['postgres://db:77?user=ada@example.org', 'db:77', { user: 'ada@example.org' }],
  ['postgres://db?password=a+b#c', 'db:', { password: 'a+b#c' }],
  ['postgres://db:77#main', 'db:77', {}],
  ['postgres://ada:pw@db?password=&schema', 'db:', { user: 'ada', password: 'pw' }],
  ['postgres:///shop?host=/run/pg&port=1', '/run/pg:1', { dbname: 'shop' }],
  ['postgres://ada:pw@/?host=/run/pg', '/run/pg:', { user: 'ada', password: 'pw' }],
  ['postgres://%2Frun%2Fpg:2/my%20shop', '/run/pg:2', { dbname: 'my shop' }],
  ['postgres://a:1,[::1]:2,c/shop?dbname=other', 'a:1 ::1:2 c:', { dbname: 'other' }],
  ['postgres://?host=a,b&port=7&sslmode=require', 'a:7 b:7', { sslmode: 'require' }],
  ['postgres://?hostaddr=192.0.2.1', '192.0.2.1:', {}],
  ['postgres://?port=1,2', ':1', {}],
  ['postgres://db?ssl=false', 'db:', { sslmode: 'disable' }],
  ['postgres://db?sslmode=verify-full&ssl=false', 'db:', { sslmode: 'verify-full' }],
  ['postgres://db?sslmode=no-verify&ssl=true', 'db:', { sslmode: 'no-verify' }],
  ['postgres://db?sslmode=allow&ssl=true', 'db:', { sslmode: 'require', uselibpqcompat: 'true' }],
  ["host = db password='a \\'b' dbname=c\\ d", 'db:', { password: "a 'b", dbname: 'c d' }],
])('reads %s', (url, addresses, others) => {
  const { parameters } = parsePostgresUrl(url)
  const found = postgresAddresses(parameters).map((one) => `${one.host}${one.hostaddr}:${one.port}`)
  expect(found.join(' ')).toBe(addresses)
  const rest = [...parameters].filter(([name]) => !/^(?:host|hostaddr|port)$/.test(name))
  expect(Object.fromEntries(rest)).toEqual(others)
})

it.each([
  ['postgres://ada:a+b#@db/a+b', undefined],
  ['postgres://db/a+b?options=-c+a%3D%2B#main', { host: 'db', dbname: 'a+b', options: '-c a=+' }],
  ['postgres://db?password=a#b&sslmode=require', undefined],
])('also reads %s as a web URL, but never drops a parameter', (url, expected) => {
  const { asWebUrl } = parsePostgresUrl(url)
  expect(asWebUrl && Object.fromEntries(asWebUrl)).toEqual(expected)
})

it.each([
  ['mysql://ada:hush@db/shop', 'expected postgres://'],
  ['file:./hush.sqlite', 'begins with file:'],
  ['db:5432', 'expected postgres://'],
  ["'postgres://ada:hush@db/shop'", 'remove the quotes'],
  ["psql 'postgres://ada:hush@db/shop'", 'psql command'],
  ['DATABASE_URL=postgres://ada:hush@db/shop', 'remove the text before postgres'],
  ['jdbc:postgresql://db/shop?password=hush', 'remove the text before postgres'],
  ['postgres://ada:hush/ss@db/shop', 'write / as %2F'],
  ['postgres://ada:12/hush@db/shop', 'write / as %2F'],
  ['postgres://ada:p@hush?x@db/shop', '@ as %40'],
  ['postgres://ada:p@hush#x@db/shop', '@ as %40'],
  ['postgres://db/shop?schema=public?sslmode=require', '& between them'],
  ['postgres://ada%00options%00hush@db', 'no %00'],
  ['postgres://db:70000', 'at most 65535'],
  ['postgres://?host=a,b,c&port=1,2', 'one for each'],
  ['postgres://a,b?hostaddr=192.0.2.1', 'one hostaddr for each host'],
  ['host=db password=so hush', 'single quotes'],
  ['host=db password=so hush=1', 'keywords of libpq'],
  ["host=db password='hush", 'single quotes'],
  ['host=db;password=hush', 'as the host'],
])('refuses %s, and does not repeat the password', (url, advice) => {
  expect(() => parsePostgresUrl(url)).toThrow(advice)
  expect(() => parsePostgresUrl(url)).not.toThrow('hush')
})

it('either reads a text or refuses it with its own error', async () => {
  const piece = fc.constantFrom(..."@:/?#&=%+,[] '\\a1é\ud800", 'host=', 'port=', 'ssl=', '%2')
  await fc.assert(
    fc.property(fc.constantFrom('postgres://', 'user='), fc.string({ unit: piece }), (a, b) => {
      try {
        expect(postgresAddresses(parsePostgresUrl(a + b).parameters)).not.toEqual([])
      } catch (error) {
        expect(error).toBeInstanceOf(PostgresUrlError)
      }
    }),
    { numRuns: 2_000 },
  )
})
