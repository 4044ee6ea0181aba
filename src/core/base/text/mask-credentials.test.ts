import { describe, expect, it } from 'vitest'
import { maskCredentials } from './mask-credentials.ts'

describe('credentials in a text', () => {
  it.each([
    ['no postgres://shop:p@ss@db/shop here', 'no postgres://***@db/shop here'],
    ['ws://a:1/?access_token=abc.def: refused', 'ws://a:1/?access_token=***: refused'],
    ['"http://a/?page=2&API_KEY=k&b=1"', '"http://a/?page=2&API_KEY=***&b=1"'],
  ])('are hidden in %s', (text, masked) => {
    expect(maskCredentials(text)).toBe(masked)
  })

  it.each(['ws://a:1 of anna@example.org', 'file:///node_modules/@nestjs/core', 'why? key=user:7'])(
    'are not seen in %s',
    (text) => expect(maskCredentials(text)).toBe(text),
  )
})
