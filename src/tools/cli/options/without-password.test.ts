import { expect, it } from 'vitest'
import { withoutPassword } from './without-password.ts'

it.each([
  ['postgres://ada@db:5432/shop', 'postgres://ada@db:5432/shop'],
  ['postgres://ada:p@s:s?@db:5432/shop', 'postgres://ada@db:5432/shop'],
  ['postgres://db/shop?password=x', 'postgres://db/shop'],
  ['postgres://ada:x@/shop?sslpassword=x&sslkey=a.pem', 'postgres://ada@/shop?sslkey=a.pem'],
])('removes only the password from %s', (url, shown) => {
  expect(withoutPassword(url)).toBe(shown)
})
