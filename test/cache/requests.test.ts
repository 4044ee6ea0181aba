/** Tests what a client of the cache protocol can rely on, frame by frame against a running node. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { createNode, type Node } from '../../src/node/app/index.ts'
import { openSession, type WireSession } from '../core/interop/wire-session.ts'

let node: Node
let session: WireSession
let asked: number

beforeEach(async () => {
  asked = 0
  node = await createNode({
    host: '127.0.0.1',
    port: 0,
    enableDefaultCache: true,
    cacheCapacityMb: 8,
    logLevel: 'CRITICAL',
  })
  await node.start()
  session = await openSession(node.url)
})
afterEach(async () => {
  await session.close()
  await node.stop()
})

/**
 * Sends a request as JSON text, so that numbers keep their spelling, and returns the answer as it
 * arrived.
 */
async function answerTo(members: string): Promise<string> {
  session.send(`{"role":"cache-request","u":"r${++asked}",${members}}`)
  return session.next()
}
const ask = async (members: string) =>
  JSON.parse(await answerTo(members)) as Record<string, unknown>
const EURUSD = '"key":{"namespace":"fx","identifier":"eurusd"}'

describe('requests to the cache', () => {
  it('handle get, put, a repeated get, a missing value and an unknown operation', async () => {
    const miss = await ask(`"operation":"get",${EURUSD}`)
    expect(miss).toMatchObject({ role: 'cache-response', u: 'r1', version: '2.0', status: 'miss' })
    expect(miss).not.toHaveProperty('error_message')
    expect(await ask(`"operation":"put",${EURUSD},"value":{"bid":1.0}`)).toMatchObject({
      status: 'hit',
      cache_level: 'L1',
      entry: { value: { bid: 1 } },
    })
    const hit = await answerTo(`"operation":"get",${EURUSD}`)
    expect(hit).toContain('"value":{"bid":1.0}')
    expect(JSON.parse(hit)).toMatchObject({
      status: 'hit',
      cache_level: 'L1',
      entry: {
        key: { namespace: 'fx', identifier: 'eurusd', version: 'v1.0.0', tags: [] },
        access_count: 1,
        ttl_seconds: null,
      },
      performance: { network_hops: 0, cache_efficiency: 1 },
    })
    expect(await ask(`"operation":"put",${EURUSD},"value":null`)).toMatchObject({
      status: 'error',
      error_message: 'PUT operation requires value',
    })
    expect(await ask(`"operation":"bogus",${EURUSD}`)).toMatchObject({
      status: 'error',
      error_message: 'Unsupported operation: bogus',
    })
  })

  it('list, count, delete and invalidate entries', async () => {
    await ask(`"operation":"get",${EURUSD}`)
    await ask(`"operation":"put",${EURUSD},"value":1.1`)
    await ask(`"operation":"get",${EURUSD}`)
    await ask('"operation":"put","key":{"namespace":"fx","identifier":"gbpusd"},"value":1.3')
    expect(await ask('"operation":"query","key":{"namespace":"fx"}')).toMatchObject({
      entry: { value: ['fx:eurusd:v1.0.0', 'fx:gbpusd:v1.0.0'] },
    })
    expect(
      await ask('"operation":"query","key":{"namespace":"fx"},"invalidation_pattern":"gbp*"'),
    ).toMatchObject({
      entry: { value: ['fx:gbpusd:v1.0.0'] },
    })
    expect(await ask('"operation":"stats"')).toMatchObject({
      status: 'hit',
      entry: { value: { operation_stats: { puts: 2, l1_hits: 1, misses: 1 } } },
    })
    const deletions = [
      await ask(`"operation":"delete",${EURUSD}`),
      await ask(`"operation":"delete",${EURUSD}`),
    ]
    expect(deletions).toMatchObject([{ status: 'hit' }, { status: 'miss' }])
    expect(await ask('"operation":"invalidate","pattern":"fx*"')).toMatchObject({
      status: 'hit',
      entry: { value: { invalidated: 1 } },
    })
  })

  it('return the bare value of the same entries if the client wants no metadata', async () => {
    const short = '"options":{"include_metadata":false}'
    expect(await answerTo(`"operation":"get",${EURUSD},${short}`)).toBe(
      `{"role":"cache-response","u":"r${asked}","status":"miss"}`,
    )
    await ask(`"operation":"put",${EURUSD},"value":[1.0],${short}`)
    expect(await answerTo(`"operation":"get",${EURUSD},${short}`)).toBe(
      `{"role":"cache-response","u":"r${asked}","status":"hit","entry":{"value":[1.0]}}`,
    )
  })

  it('read and store many values in one frame, with separate later replies for slower operations', async () => {
    const many = await answerTo(
      '"operation":"many","requests":[["fx:a",[1.0]],"fx:a",["fx:b","x",60],"fx:none","bad",["fx:a",null],"fx:"]',
    )
    expect(many).toContain(
      `"status":"hit","values":[null,[1.0],null,null,null,null,null],"later":[3,4,5,6]}`,
    )
    const later = [
      await session.next(),
      await session.next(),
      await session.next(),
      await session.next(),
    ]
      .map((text) => JSON.parse(text))
      .sort((a, b) => (a.u < b.u ? -1 : 1))
    expect(later).toMatchObject([
      { u: `r${asked}.3`, status: 'miss' },
      {
        u: `r${asked}.4`,
        status: 'error',
        error_message: expect.stringContaining('must be a key such as session:42'),
      },
      {
        u: `r${asked}.5`,
        status: 'error',
        error_message: expect.stringContaining('PUT operation requires value'),
      },
      {
        u: `r${asked}.6`,
        status: 'error',
        error_message: expect.stringContaining('the identifier of a cache key must be'),
      },
    ])
    expect(await ask('"operation":"get","key":{"namespace":"fx","identifier":"b"}')).toMatchObject({
      entry: { ttl_seconds: 60 },
    })
  })

  it('get an explanation if they are invalid, and later requests still work', async () => {
    await ask(`"operation":"put",${EURUSD},"value":1.1`)
    expect(await ask('"operation":"get"')).toMatchObject({
      error_message: expect.stringContaining('the namespace of a cache key must be'),
    })
    expect(
      await ask(`"operation":"put",${EURUSD},"value":1,"metadata":{"ttl_seconds":0}`),
    ).toMatchObject({
      error_message:
        'Cache request error: ttl_seconds must be more than 0, not 0; null means no expiry',
    })
    expect(await ask('"operation":"get","key":7')).toMatchObject({
      error: { code: 1003, details: expect.stringContaining('key must be an object') },
    })
    expect(await ask(`"operation":"put",${EURUSD},"value":1e999`)).toMatchObject({
      error_message: expect.stringContaining('the largest number'),
    })
    session.send('{"role":"cache-analytics","u":"a","statistics":{"operations":{"get":1}}}')
    expect(await ask(`"operation":"get",${EURUSD}`)).toMatchObject({ status: 'hit' })
  })
})
