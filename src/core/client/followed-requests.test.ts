import { getEventListeners } from 'node:events'
import { describe, expect, it, vi } from 'vitest'
import { loggingEnv, scriptedNode, watch } from '../../../test/support/scripted-client.ts'
import { openNodeClient } from '../../node/client/client.ts'
import { NODE_STOPPING } from '../wire/browser.ts'

const NO_FOLLOWING = { error: { code: 1004, message: 'Invalid RPC request role: rpc-follow' } }
const STOPPING = { error: { code: 503, message: 'Overloaded', details: NODE_STOPPING } }
const waitFor = { paid: { topic: 'paid' } }

async function setUp(reconnect = true) {
  const { env, logged, steadyEnv } = loggingEnv()
  const node = scriptedNode()
  const client = await openNodeClient(node.dial, { url: 'ws://script', env: steadyEnv, reconnect })
  const { link } = node
  return {
    client,
    env,
    link,
    logged,
    node,
    async fail(frame: object) {
      link.answer(null, frame)
      await env.advance(0)
    },
    report: (parts: unknown, more: object = {}) =>
      link.deliver({ role: 'rpc-parts', request_id: link.frames[0]?.u, parts, ...more }),
    taken: () => link.frames.filter(({ role }) => role === 'rpc-taken').map(({ taken }) => taken),
  }
}

describe('a stream of partial results', () => {
  it('reports its consumption after every 50 of the 100 parts that it takes ahead', async () => {
    const { client, link, report, taken } = await setUp()
    const stream = client.stream('f')
    expect(link.last).toMatchObject({ role: 'rpc-follow', parts_ahead: 100, timeout_ms: 35_000 })
    const parts = stream[Symbol.asyncIterator]()
    report(Array.from({ length: 100 }, (_, index) => index))
    for (let i = 0; i < 100; i++) expect((await parts.next()).value).toBe(i)
    expect(taken()).toEqual([50, 100])
  })

  it('reports earlier when it has consumed all of 256 Ki characters', async () => {
    const { client, report, taken } = await setUp()
    const parts = client.stream('f')[Symbol.asyncIterator]()
    for (const batch of [['x'.repeat(200_000)], ['x'.repeat(70_000), 'y'], ['z']]) {
      report(batch)
      for (const _ of batch) await parts.next()
    }
    expect(taken()).toEqual([3])
  })

  it('passes on progress and the result, and ignores malformed and late reports', async () => {
    const { client, env, link, report } = await setUp()
    const { signal } = new AbortController()
    const onProgress = vi.fn()
    const stream = client.streamWith({ onProgress, signal }, 'f')
    report([], { progress: { percent: 5 } })
    report('text')
    link.answer(7)
    expect(await stream.result).toBe(7)
    await env.advance(0)
    report([], { progress: { percent: 6 } })
    expect(onProgress.mock.calls).toEqual([[{ percent: 5 }]])
    expect([client.stats().framesIgnored, getEventListeners(signal, 'abort')]).toEqual([2, []])
  })

  it('cancels the function when the loop ends early', async () => {
    const { client, link } = await setUp()
    const stream = client.stream('f')
    await stream[Symbol.asyncIterator]().return?.()
    await expect(stream.result).rejects.toMatchObject({ code: 'call_cancelled' })
    expect(link.last).toEqual({ role: 'rpc-cancel', u: link.frames[0]?.u })
  })

  it('ends when its signal aborts, and does not start after that', async () => {
    const { client, link } = await setUp()
    const stop = new AbortController()
    const start = () => client.streamWith({ signal: stop.signal }, 'f').result
    const running = start()
    stop.abort(new Error('enough'))
    await expect(running).rejects.toThrow('enough')
    await expect(start()).rejects.toThrow('enough')
    expect(link.roles).toEqual(['rpc-follow', 'rpc-cancel'])
  })
})

describe('a call or request with an id', () => {
  it('is sent plainly to a node that cannot follow it, with one warning', async () => {
    const { client, fail, link, logged } = await setUp()
    for (const start of [
      () => client.callWith({ id: 'i' }, 'f'),
      () => client.request([{ name: 'a', fun: 'f' }], { id: 'i' }),
    ]) {
      const answered = start()
      await fail(NO_FOLLOWING)
      link.answer(7)
      await answered
    }
    expect(link.roles).toEqual(['rpc-follow', 'rpc', 'rpc-follow', 'rpc'])
    expect(logged).toEqual([expect.stringContaining('does not send partial results')])
  })

  it('gives the node one more second to answer, and leaves no listener on its signal', async () => {
    const { client, env } = await setUp()
    const { signal } = new AbortController()
    const call = watch(client.callWith({ id: 'i', timeoutMs: 500, signal }, 'f'))
    await env.advance(1_499)
    expect(call).toStrictEqual({})
    await env.advance(1)
    expect(call.error).toMatchObject({ code: 'request_timeout' })
    expect(getEventListeners(signal, 'abort')).toEqual([])
  })
})

describe('a call that waits for an event', () => {
  it('is never sent plainly', async () => {
    const { client, fail } = await setUp()
    const call = watch(client.callWith({ waitFor }, 'f'))
    await fail(NO_FOLLOWING)
    const request = watch(client.request([{ name: 'a', fun: 'f', waitFor }]))
    await fail(NO_FOLLOWING)
    expect([call, request]).toMatchObject(Array(2).fill({ error: { code: 'wait_unsupported' } }))
  })

  it('waits again after its node stopped, for the remaining time and the missed events', async () => {
    const { client, env, fail, link } = await setUp()
    const call = client.callWith({ waitFor, timeoutMs: 10_000 }, 'f')
    expect(link.last.waits).toEqual([{ name: 'paid', topic: 'paid' }])
    await env.advance(1_875)
    await fail(STOPPING)
    await env.advance(125)
    expect(link.last).toMatchObject({ timeout_ms: 8_000, waits: [{ backlog_seconds: 2 }] })
    link.answer(7)
    expect(await call).toBe(7)
  })

  it('also asks for the events that it missed while it had no connection', async () => {
    const { client, env, fail, link, node } = await setUp()
    watch(client.callWith({ waitFor, timeoutMs: 100_000 }, 'f'))
    await fail(STOPPING)
    node.refusal = new Error('down')
    link.close(1006)
    await env.advance(3_000)
    node.refusal = undefined
    await env.advance(20_000)
    const [wait] = (node.link.frames[0]?.waits ?? []) as { backlog_seconds: number }[]
    expect(wait?.backlog_seconds).toBeGreaterThanOrEqual(3)
  })

  it.each([
    [
      'the node is merely busy',
      { error: { ...STOPPING.error, details: 'retry after 2.5 s' } },
      true,
      0,
      2_500,
    ],
    ['the client does not reconnect', STOPPING, false, 0, 1_000],
    ['its time is over', STOPPING, true, 500, 1_000],
  ])('fails if %s', async (_, answer, reconnect, afterMs, retryAfterMs) => {
    const { client, env, fail } = await setUp(reconnect)
    const call = watch(client.callWith({ waitFor, timeoutMs: 500 }, 'f'))
    await env.advance(afterMs)
    await fail(answer)
    expect(call.error).toMatchObject({ name: 'OverloadedError', retryAfterMs })
  })

  it('learns which event was missing', async () => {
    const { client, fail } = await setUp()
    const call = watch(client.callWith({ waitFor }, 'f'))
    await fail({
      error: {
        code: 1004,
        message: 'late',
        explanation: { waits: [{ name: 'paid', waited_for: 'a message' }] },
      },
    })
    expect(call.error).toMatchObject({
      name: 'WaitForTimeoutError',
      waits: [{ name: 'paid', waitedFor: 'a message' }],
    })
  })
})
