import { describe, expect, it } from 'vitest'
import { isWildcardHost, parseDialUrl, withoutQuery } from './url.ts'

describe('URLs to dial', () => {
  it('accept the scheme in upper or lower case', () => {
    expect(parseDialUrl('WS://Host:1/x?y')).toMatchObject({ scheme: 'ws', host: 'host', port: 1 })
    expect(parseDialUrl('tcpS://[::1]:2')).toMatchObject({ scheme: 'tcps', host: '::1', port: 2 })
    expect(parseDialUrl('wss://host').port).toBe(443)
  })

  it.each([
    ['http://a:1', 'Unsupported transport protocol: http'],
    ['UDP://a:1', 'Unsupported transport protocol: udp'],
    [
      'localhost:7400',
      'Unsupported transport protocol: none given; the URL of a node looks like ws://127.0.0.1:10000',
    ],
    [
      '127.0.0.1:7400',
      'Unsupported transport protocol: none given; the URL of a node looks like ws://127.0.0.1:10000',
    ],
    ['//a:1', 'Unsupported transport protocol: none given'],
    ['nonsense', 'Unsupported transport protocol: none given'],
    ['tcp://host', 'Invalid TCP URL: tcp://host'],
    ['tcp://:80', 'Invalid TCP URL: tcp://:80'],
    ['tcps://', 'Invalid TCP URL: tcps://'],
    ['ws://', 'Invalid WebSocket URL: ws://'],
  ])('refuse %s', (url, message) => {
    expect(() => parseDialUrl(url)).toThrow(message)
  })

  it('are shown without query and password', () => {
    expect(withoutQuery(new URL('ws://u:p@host:1/path?access_token=secret'))).toBe(
      'ws://host:1/path',
    )
  })
})

describe('an address', () => {
  it.each(['0.0.0.0', '::', '[::]', '', '*', '0:0:0:0:0:0:0:0'])(
    'that stands for all interfaces cannot be dialled: %j',
    (host) => expect(isWildcardHost(host)).toBe(true),
  )

  it.each(['10.0.0.0', '::1'])('of a single interface can be dialled: %s', (host) =>
    expect(isWildcardHost(host)).toBe(false),
  )
})
