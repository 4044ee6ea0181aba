import { expect, it } from 'vitest'
import { parsePostgresUrl } from './postgres-url.ts'

it.each([
  ['postgresql://', ':', {}],
  ['postgres://db/shop', 'db:', { dbname: 'shop' }],
  ['postgres://ada:p%40s:s@db:5433', 'db:5433', { user: 'ada', password: 'p@s:s' }],
  ['postgres://ada:p@s+s%@db', 'db:', { user: 'ada', password: 'p@s+s%' }],
  ['postgres:///shop?host=/run/pg&port=1', '/run/pg:1', { dbname: 'shop' }],
  ['postgres://ada:pw@/?host=/run/pg', '/run/pg:', { user: 'ada', password: 'pw' }],
  ['postgres://%2Frun%2Fpg:2/my%20shop', '/run/pg:2', { dbname: 'my shop' }],
  ['postgres://a:1,[::1]:2,c/shop?dbname=other', 'a:1 ::1:2 c:', { dbname: 'other' }],
  ['postgres://?host=a,b&port=7&sslmode=require', 'a:7 b:7', { sslmode: 'require' }],
  ['postgres://?hostaddr=192.0.2.1', '192.0.2.1:', {}],
])('reads %s', (url, addresses, parameters) => {
  const parsed = parsePostgresUrl(url)
  expect(parsed?.addresses.map(({ host, port }) => `${host}:${port}`).join(' ')).toBe(addresses)
  expect(Object.fromEntries(parsed?.parameters ?? [])).toEqual(parameters)
})

it.each([
  'mysql://db/shop',
  'db:5432',
  'postgres://ada:pa/ss@db/shop',
  'postgres://ada:12/34@db/shop',
  'postgres://ada:12#34@db/shop',
  'postgres://db:70000',
  'postgres://?host=a,b,c&port=1,2',
])('refuses %s', (url) => {
  expect(parsePostgresUrl(url)).toBeUndefined()
})
