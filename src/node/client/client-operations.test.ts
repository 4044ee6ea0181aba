import { describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import { loggingEnv, scriptedNode, watch } from '../../../test/support/scripted-client.ts'
import type { Tracer } from '../../core/base/index.ts'
import { defineContract } from '../../core/client/contract/contract.ts'
import type { ClientOptions } from '../../core/client/options.ts'
import { CALL_INTERRUPTED, REPEAT_UNKNOWN } from '../../core/wire/browser.ts'
import { openNodeClient } from './client.ts'

async function setUp(options: Partial<ClientOptions> = {}, debugOn = false) {
  const { env, logged } = loggingEnv({ debugOn })
  const node = scriptedNode()
  const client = await openNodeClient(node.dial, { url: 'ws://script', env, ...options })
  return { client, env, link: node.link, logged }
}

describe('the debug log', () => {
  it('follows connections and requests, without their arguments', async () => {
    const { client, env, link, logged } = await setUp({}, true)
    const call = client.call('f', 'secret')
    const { u } = link.last
    link.answer(1)
    await call
    link.close(1008, 'revoked')
    await env.advance(0)
    expect(logged).toEqual(
      expect.arrayContaining([
        'debug: connected url=ws://script connection=link reconnects=0',
        `debug: request value u=${u} fun=f sent url=ws://script`,
        expect.stringMatching(/^debug: answer u=\w+ characters=\d+ failed=false$/),
        'debug: connection lost url=ws://script waiting=0: 1008 revoked',
        'warn: ws://script closed the connection: revoked',
        expect.stringMatching(/^debug: not connected url=ws:\/\/script: /),
      ]),
    )
    expect(logged.join()).not.toContain('secret')
  })
})

describe('a frame that is too large for the node', () => {
  it('fails the largest request with the limit, and the others as lost', async () => {
    const { client, env, link } = await setUp()
    const calls = [1, 900, 2].map((length) => watch(client.call('f', 'x'.repeat(length))))
    link.close(1009, 'message over 500 bytes')
    await env.advance(0)
    const lost = { error: { code: 'connection_lost' } }
    expect(calls).toMatchObject([
      lost,
      { error: { message: expect.stringContaining('client_message_bytes_max') } },
      lost,
    ])
  })
})

describe('an error in an answer', () => {
  it.each([
    [{ code: 1003, message: CALL_INTERRUPTED }, 'connection_lost'],
    [{ code: 1003, message: REPEAT_UNKNOWN }, 'connection_lost'],
    [{ code: 1003 }, 'invalid_answer'],
    [{ message: 'no code' }, 'invalid_answer'],
  ])('%j becomes %s', async (error, code) => {
    const { client, link } = await setUp()
    const call = client.call('f')
    link.answer(null, { error })
    await expect(call).rejects.toMatchObject({ code })
  })
})

describe('an answer of the cache', () => {
  it('may deliver some of its values later', async () => {
    const { client, env, link } = await setUp()
    const values = Promise.all([client.cache.get('a:1'), client.cache.get('a:2')])
    await env.advance(0)
    const { u } = link.last
    link.deliver({ role: 'cache-response', u, values: [1, null], later: [1] })
    link.deliver({ role: 'cache-response', u: `${u}.1`, entry: { value: 2 } })
    expect(await values).toEqual([1, 2])
  })

  it.each([
    [{ error_message: 'full' }, 'full'],
    [{ error: { code: 1004, message: 'role' } }, 'this node has no cache'],
  ])('%j is an error', async (answer, message) => {
    const { client, link } = await setUp()
    const deleted = client.cache.delete('a:1')
    link.deliver({ role: 'cache-response', u: link.last.u, ...answer })
    await expect(deleted).rejects.toThrow(message)
  })
})

describe('tracing', () => {
  it("reports a traced call's duration, outcome and hops", async () => {
    const { client, env, link } = await setUp()
    await env.advance(5)
    const traced = client.callTraced({}, 'f')
    await env.advance(12)
    link.answer(7, { trace: [{ node: 'n' }] })
    expect(await traced).toMatchObject({
      result: { text: '7' },
      traceId: expect.stringMatching(/^[\da-f]{32}$/),
      trace: { subject: 'f', took_ms: 12, error: null, hops: [{ node: 'n' }] },
    })
    expect(JSON.stringify(link.last)).toMatch(/"00-[\da-f]{32}-[\da-f]{16}-01"/)
    const failed = client.callTraced({}, 'f')
    link.answer(null, { error: { code: 1003, message: 'bad' } })
    expect(await failed).toMatchObject({
      error: { rpcCode: 1003 },
      trace: { error: expect.stringContaining('bad'), hops: [] },
    })
  })

  it('gives each sampled call and publication a span that ends with it', async () => {
    const context = { traceparent: `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`, tracestate: 'a=b' }
    const span = { context, end: vi.fn(), fail: vi.fn(), set: vi.fn() }
    const tracer = { begins: vi.fn(() => true), start: vi.fn(() => span) }
    const { client, env, link } = await setUp({ tracer: tracer as unknown as Tracer })
    watch(client.call('f'))
    link.answer(null, { error: { code: 1003, message: 'bad' } })
    watch(client.publish('t', 1))
    expect(link.last.message).toMatchObject({ headers: context })
    link.acknowledge()
    tracer.begins.mockReturnValue(false)
    watch(client.call('f'))
    watch(client.publish('t', 1))
    await env.advance(0)
    expect(tracer.start.mock.calls).toMatchObject([
      [undefined, { event: 'call', subject: 'f', attributes: { 'rpc.method': 'f' } }],
      [undefined, { event: 'publish', attributes: { 'messaging.destination.name': 't' } }],
    ])
    expect(span.end).toHaveBeenCalledTimes(2)
    expect(span.fail.mock.calls).toEqual([[expect.stringContaining('bad')]])
  })
})

describe('a client with a contract', () => {
  it('sends nothing that does not fit', async () => {
    const contract = defineContract({ topics: { t: z.number() }, queues: { q: z.number() } })
    const { client, link } = await setUp({ contract })
    for (const start of [
      () => client.publish('t', 'x'),
      () => client.send('q', 'x'),
      () => client.submit('q', 'x'),
    ])
      await expect(start()).rejects.toMatchObject({ name: 'SchemaError' })
    expect(link.frames).toEqual([])
    const published = client.publish('t', 1)
    link.acknowledge({ success: false })
    await expect(published).rejects.toMatchObject({ code: 'operation_refused' })
  })
})

describe('a client', () => {
  it('sends waiting queue messages before a call, a publication and closing', async () => {
    const { client, link } = await setUp()
    const others: (() => Promise<unknown>)[] = [
      () => client.call('f'),
      () => client.publish('t', 1),
      () => client.close(),
    ]
    for (const next of others) {
      watch(client.send('q', 1))
      watch(next())
    }
    const sent = { cmds: [{ fun: 'queue_send' }] }
    expect(link.frames).toMatchObject([
      sent,
      { cmds: [{ fun: 'f' }] },
      sent,
      { role: 'pubsub-publish' },
      sent,
    ])
  })

  it('withdraws its consumers before it closes, for at most 2 s', async () => {
    const { client, env, link } = await setUp()
    client.consume('q', () => {})
    watch(client.close())
    await env.advance(1_999)
    expect(link.last).toMatchObject({ cmds: [{ fun: 'queue_cancel_receive' }] })
    expect(client.state).toBe('connected')
    await env.advance(1)
    expect(client.state).toBe('closed')
  })

  it('ends the watch with which it read the members of a topic', async () => {
    const { client, env, link } = await setUp()
    const members = watch(client.presence('room'))
    await env.advance(0)
    link.acknowledge()
    await env.advance(0)
    expect([members.value, link.roles]).toEqual([[], ['presence-watch', 'pubsub-unsubscribe']])
  })

  it('refuses invalid arguments without asking the node', async () => {
    const { client, env, link } = await setUp()
    const wrong = { nonsense: 1 } as never
    const noop = () => {}
    const starts = [
      () => client.stream(wrong),
      () => client.streamWith(wrong, 'f'),
      () => client.publish(wrong, 1),
      () => client.publishWithReply('t', 1, wrong),
      () => client.watchPresence('t', wrong),
      () => client.watchPresence('t', noop, wrong),
      () => client.subscribe(wrong, noop),
      () => client.subscribe('t', wrong),
      () => client.subscribe('t', noop, wrong),
      () => client.subscribe('t.*', noop, { presence: 1 }),
      () => client.consume(wrong, noop),
      () => client.consume('q', wrong),
      () => client.consume('q', noop, wrong),
      () => client.consumeBatch('q', wrong),
      () => client.consumeBatch('q', noop, wrong),
      () => client.send(wrong, 1),
      () => client.send('q', 1, wrong),
      () => client.submit(wrong, 1),
      () => client.submit('q', 1, wrong),
      () => client.request(wrong),
      () => client.request([{ name: 'a', fun: 'f' }], wrong),
      () => client.cache.get('no namespace'),
    ]
    const outcomes = starts.map((start) => watch(Promise.resolve().then<unknown>(start)))
    await env.advance(0)
    expect(outcomes).toMatchObject(starts.map(() => ({ error: { code: 'invalid_option' } })))
    expect(link.frames).toEqual([])
  })
})
