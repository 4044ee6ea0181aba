import { describe, expect, it } from 'vitest'
import { addressRange, TrustedProxies } from './proxies.ts'

const proxies = new TrustedProxies(['10.0.0.0/8', 'fd00::1'])
const visitor = (remoteAddress: string, headers: Record<string, string>, encrypted = false) =>
  proxies.visitorOf({ remoteAddress, encrypted }, headers)

describe('the visitor behind a request', () => {
  it.each([
    ['10.0.0.1', { 'x-forwarded-for': '192.0.2.7' }, '192.0.2.7'],
    ['::ffff:10.0.0.1', { 'x-forwarded-for': '192.0.2.7:4711' }, '192.0.2.7'],
    ['10.0.0.1', { 'x-forwarded-for': '127.0.0.1, 192.0.2.7, 10.0.0.2' }, '192.0.2.7'],
    ['10.0.0.1', { 'x-forwarded-for': '192.0.2.7, unknown' }, '10.0.0.1'],
    ['fd00::1', { forwarded: 'for=1.1.1.1, proto=http;For="[2001:db8::7]:80"' }, '2001:db8::7'],
    ['10.0.0.1', { forwarded: 'for=1.1.1.1, proto=http' }, '10.0.0.1'],
    ['10.0.0.1', { forwarded: 'for=1.1.1.1', 'x-forwarded-for': '192.0.2.7' }, '192.0.2.7'],
    ['192.0.2.9', { 'x-forwarded-for': '192.0.2.7' }, '192.0.2.9'],
  ])('from %s with %j has the address %s', (peer, headers, address) => {
    expect(visitor(peer, headers).address).toBe(address)
  })

  it.each(['forwarded', 'via', 'x-real-ip', 'x-forwarded-host'])('is proxied with %s', (name) => {
    expect(visitor('127.0.0.1', { [name]: '' }).isProxied).toBe(true)
  })

  it('is proxied without any header only if it comes from a trusted proxy', () => {
    expect(visitor('127.0.0.1', { host: 'localhost' }).isProxied).toBe(false)
    expect(visitor('10.0.0.1', { host: 'localhost' }).isProxied).toBe(true)
  })

  it.each([
    ['127.0.0.1', {}, false, true],
    ['', {}, false, true],
    ['127.0.0.1', { 'x-forwarded-proto': 'http' }, false, false],
    ['192.0.2.9', {}, true, true],
    ['192.0.2.9', { forwarded: 'proto=http' }, true, false],
    ['192.0.2.9', { 'x-forwarded-proto': 'https' }, false, false],
    ['10.0.0.1', { 'x-forwarded-proto': 'https' }, false, true],
    ['10.0.0.1', {}, true, false],
  ])('from %j with %j, encrypted: %s, is secure: %s', (peer, headers, encrypted, isSecure) => {
    expect(visitor(peer, headers, encrypted).isSecure).toBe(isSecure)
  })

  it.each(['', 'proxy.example', '10.0.0.0/33', '::/129', '10.0.0.0/'])('%j is no range', (text) => {
    expect(addressRange(text)).toBeUndefined()
  })
})
