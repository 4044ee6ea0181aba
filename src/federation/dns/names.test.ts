import { describe, expect, it } from 'vitest'
import { addressLabel, askedName, nodeIdOf, nodeLabel, zonedName } from './names.ts'

describe('DNS names', () => {
  it('map a node to its label and back', () => {
    expect(nodeLabel('ws://10.9.8.7:6500')).toBe('b32-o5ztulzpgeyc4ojohaxdoorwguyda')
    expect(nodeIdOf('b32-O5ZTULZPGEYC4OJOHAXDOORWGUYDA')).toBe('ws://10.9.8.7:6500')
    expect([nodeIdOf('bad_label'), nodeIdOf('b32-!'), nodeIdOf('zzz'), nodeLabel('')]).toEqual([
      undefined,
      undefined,
      'zzz',
      '',
    ])
  })

  it('rpc improvement 29: a node with a long id has a short label', () => {
    expect(nodeLabel('wss://a-node-with-a-long-name.example.com:6500')).toMatch(
      /^sha-[a-z2-7]{32}$/,
    )
  })

  it('belong to the longest zone that they end with', () => {
    const zones = ['mpreg', 'corp.mpreg']
    expect(zonedName('Feed.Market.Corp.MPREG', zones)).toEqual({
      zone: 'corp.mpreg',
      labels: ['feed', 'market'],
    })
    expect(zonedName('mpreg', zones)).toEqual({ zone: 'mpreg', labels: [] })
    expect(zonedName('notmpreg', zones)).toBeUndefined()
  })

  it.each([
    [
      '_svc._tcp.feed.market.eu',
      { kind: 'service', name: 'feed', namespace: 'market.eu', protocol: 'tcp' },
    ],
    ['_mpreg._tcp.echo', { kind: 'function', name: 'echo', namespace: '', protocol: 'tcp' }],
    ['_queue._tcp.jobs.ops', { kind: 'queue', name: 'ops.jobs', namespace: '', protocol: 'tcp' }],
    ['zzz.node', { kind: 'node', name: 'zzz', namespace: '', protocol: undefined }],
    ['feed.market', { kind: 'service', name: 'feed', namespace: 'market', protocol: undefined }],
  ])('are parsed into a query by their labels: %s', (name, asked) => {
    expect(askedName(name.split('.'))).toEqual(asked)
  })

  it.each([
    ['10.0.1.7', 'ip4-10-0-1-7'],
    ['::1', 'ip6-00000000000000000000000000000001'],
    ['fe80::a:0:2', 'ip6-fe800000000000000000000a00000002'],
    ['::ffff:10.0.1.7', 'ip6-00000000000000000000ffff0a000107'],
  ])('also exist for IP addresses: %s', (address, label) => {
    expect(addressLabel(address)).toBe(label)
  })
})
