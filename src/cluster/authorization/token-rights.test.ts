import { describe, expect, it } from 'vitest'
import { type Caller, ownCaller, RemoteCaller } from '../../core/rpc/index.ts'
import { TokenRights } from './token-rights.ts'

const none = { call: [], publish: [], subscribe: [] }
const table = {
  pages: { ...none, call: ['shop.*', 'cache_get'], subscribe: ['orders.#'] },
  robots: { ...none, call: ['shop.*', 'stock.*'] },
  'emea/pages': { ...none, call: ['prices'] },
}
const rightsOf = (tokenRights: typeof table) =>
  TokenRights.of({ clusterId: 'apac', tokenRights }) as TokenRights
const rights = rightsOf(table)
const client = (name: string): Caller => ({
  ...ownCaller('apac'),
  connectionId: '1',
  credential: name,
  identity: name,
})
const distant = (cluster: string, name?: string): Caller =>
  new RemoteCaller({ from: 'n', viewerCluster: 'apac', viewerTenant: null, cluster, name })

const may = (caller: Caller, fun: string, of = rights): boolean => {
  try {
    of.demandCall(caller, fun)
    return true
  } catch {
    return false
  }
}

describe('token rights', () => {
  it("are limited to the token's list, and unlimited for tokens without a list and for a node's own calls", () => {
    expect(may(client('pages'), 'shop.a.b')).toBe(true)
    expect(may(client('pages'), 'shop')).toBe(false)
    expect(may(client('ops'), 'anything')).toBe(true)
    expect(may(ownCaller('apac'), 'anything')).toBe(true)
    expect(TokenRights.of({ clusterId: 'apac', tokenRights: {} })).toBeUndefined()
  })

  it('include the companion functions that clients use together with an allowed function', () => {
    const tokenRights = { pages: { ...none, call: ['queue_send'] } }
    const included = { queue_send: ['queue_send_many'], queue_receive: ['queue_ack'] }
    const sender = TokenRights.of({ clusterId: 'apac', tokenRights }, included) as TokenRights
    expect(may(client('pages'), 'queue_send_many', sender)).toBe(true)
    expect(may(client('pages'), 'queue_ack', sender)).toBe(false)
  })

  it('are looked up by the full identity of a client from another cluster', () => {
    expect(may(distant('emea', 'pages'), 'prices')).toBe(true)
    expect(may(distant('emea', 'pages'), 'shop.a')).toBe(false)
    expect(may(distant('emea', 'ops'), 'anything')).toBe(true)
  })

  it('default, for an unverified caller, to what all limited tokens of its cluster share, unless configured otherwise', () => {
    expect(may(distant('apac'), 'shop.a')).toBe(true)
    expect(may(distant('apac'), 'stock.a')).toBe(false)
    expect(may(distant('emea'), 'prices')).toBe(true)
    expect(may(distant('emea'), 'shop.a')).toBe(false)
    const told = rightsOf({ ...table, unproved: { ...none, call: ['*'] } } as typeof table)
    expect(may(distant('apac'), 'anything', told)).toBe(true)
  })

  it('apply to topics routed into a queue, even if the caller is unverified', () => {
    const route = (caller: Caller, pattern: string) => () => rights.demandRoute(caller, pattern)
    expect(route(client('pages'), 'orders.*')).not.toThrow()
    expect(route(client('pages'), '#')).toThrow('pages may not subscribe to #')
    expect(route(client('ops'), '#')).not.toThrow()
    expect(route(distant('apac'), 'orders.*')).toThrow('not every token may subscribe to orders.*')
  })

  it('apply to frames that do not call a function', () => {
    const page = client('pages')
    const cache = (operation: string, requests?: readonly unknown[]) => () =>
      rights.demandFrame(page, { role: 'cache-request', operation, requests })
    expect(cache('get')).not.toThrow()
    expect(cache('many', ['a:b', 'a:c'])).not.toThrow()
    expect(cache('many', ['a:b', ['a:c', 1]])).toThrow("pages may not call 'cache_put'")
    expect(cache('delete')).toThrow("pages may not call 'cache_delete'")
    expect(() => rights.demandFrame(page, { role: 'of-a-system' })).toThrow('of-a-system')
    expect(() => rights.demandFrame(client('ops'), { role: 'of-a-system' })).not.toThrow()
    expect(() => rights.demandPublish(page, 'orders.eu')).toThrow('pages may not publish')
    const subscribe = (pattern: string, exact: boolean) => () =>
      rights.demandSubscribe(page, [{ pattern, exact }])
    expect(subscribe('orders.*', false)).not.toThrow()
    expect(subscribe('#', false)).toThrow('pages may not subscribe to #')
    expect(subscribe('#', true)).toThrow('pages may not subscribe to #')
  })
})
