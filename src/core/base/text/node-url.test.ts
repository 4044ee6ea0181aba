import { describe, expect, it } from 'vitest'
import { comparableNodeUrl, coversNodeUrl, isSameNodeUrl } from './node-url.ts'

describe('comparableNodeUrl', () => {
  it.each([
    ['ws://127.0.0.1:7400', 'ws://127.0.0.1:7400/'],
    ['ws://127.0.0.1:7400', 'WS://LOCALHOST:7400'],
    ['ws://127.0.0.1:7400', 'ws://[::1]:7400'],
    ['ws://example.org', 'ws://Example.org.:80/'],
    ['wss://example.org', 'wss://example.org:443'],
    ['tcp://example.org:9', 'TCP://EXAMPLE.org:9/'],
    ['not a url', ' not a url '],
    ['LocalHost:7400', '127.0.0.1:7400/'],
  ])('%s is the same URL as %s', (a, b) => {
    expect(comparableNodeUrl(a)).toBe(comparableNodeUrl(b))
    expect(isSameNodeUrl(a, b)).toBe(true)
  })

  it.each([
    ['localhost:7400', 'ws://127.0.0.1:7400'],
    ['localhost:7400', 'tcp://localhost:7400/'],
    ['a.example:443', 'wss://a.example'],
    ['ws://a:1', 'WS://A:1/'],
  ])('the entry %s covers %s, and an entry without a scheme matches any protocol', (entry, url) => {
    expect(coversNodeUrl(entry, url)).toBe(true)
    expect(isSameNodeUrl(entry, url)).toBe(entry.includes('://'))
  })

  it.each([
    ['a:1', 'ws://a:2'],
    ['a:1', 'ws://a:1/path'],
    ['a', 'ws://a:80'],
    ['tcp://a:1', 'ws://a:1'],
  ])('an entry %s does not cover %s', (entry, url) => expect(coversNodeUrl(entry, url)).toBe(false))

  it.each([
    ['ws://a:1', 'wss://a:1'],
    ['ws://a:1', 'ws://a:2'],
    ['ws://a:1', 'ws://a:1/path'],
    ['tcp://a:1', 'ws://a:1'],
  ])('%s is not the same URL as %s', (a, b) => expect(isSameNodeUrl(a, b)).toBe(false))
})
