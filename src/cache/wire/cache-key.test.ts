import { describe, expect, it } from 'vitest'
import { cacheKeyParts, shortCacheKey, wholeCacheKey } from './cache-key.ts'

describe('the text of a cache key', () => {
  it.each([
    ['quotes:eurusd', 'quotes', 'eurusd', 'v1.0.0'],
    ['quotes:eurusd:v2', 'quotes', 'eurusd', 'v2'],
    ['user:42:profile', 'user', '42:profile', 'v1.0.0'],
    ['user:v2', 'user', 'v2', 'v1.0.0'],
    ['user:42:v2ray', 'user', '42:v2ray', 'v1.0.0'],
    ['eurusd', '', 'eurusd', 'v1.0.0'],
  ])(
    'such as %s is split into namespace, identifier and version',
    (text, namespace, identifier, version) => {
      expect(cacheKeyParts(text)).toEqual({ namespace, identifier, version })
      if (namespace !== '')
        expect(wholeCacheKey(text)).toBe(`${namespace}:${identifier}:${version}`)
    },
  )

  it('is shortened as far as possible while still naming the same entry', () => {
    expect(shortCacheKey('quotes:eurusd:v1.0.0')).toBe('quotes:eurusd')
    expect(shortCacheKey('quotes:eurusd:v2')).toBe('quotes:eurusd:v2')
    expect(shortCacheKey('quotes:eurusd:v2:v1.0.0')).toBe('quotes:eurusd:v2:v1.0.0')
  })
})
