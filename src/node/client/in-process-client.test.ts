import { getEventListeners } from 'node:events'
import { describe, expect, it } from 'vitest'
import { loggingEnv, watch } from '../../../test/support/scripted-client.ts'
import { InProcessClient, type OwnNode } from './in-process-client.ts'

function setUp() {
  const { env } = loggingEnv()
  const started: string[] = []
  const abandoned: string[] = []
  /** The time that the node has spent in functions, during which no timer runs. */
  let busyMs = 0
  const clock = { ...env.clock, monotonic: () => env.clock.monotonic() + busyMs }
  const start = (fun: string) => (respond: (answer: string) => void) => {
    started.push(fun)
    if (fun === 'broken') throw new Error('broken')
    if (fun === 'busy') busyMs += 2
    if (fun === 'quick') respond('{"r":{"quick":7},"error":null}')
    return () => void abandoned.push(fun)
  }
  const node: OwnNode = {
    request: (frame) => start(JSON.parse(frame).cmds[0].fun),
    direct: (fun) => (fun === 'queue_send' ? start(`direct ${fun}`) : undefined),
  }
  const client = new InProcessClient({ ...env, clock }, {}, node)
  return { abandoned, client, env, started, call: (fun: string) => watch(client.callWith({}, fun)) }
}

describe("a node's own client", () => {
  it('writes a frame only for a call that the application made or the job service does not take', async () => {
    const { client, env, started } = setUp()
    watch(client.send('mails', 1))
    await env.advance(0)
    watch(client.send('mails', 2, { priority: 1 }))
    watch(client.send('rows', 3))
    watch(client.send('rows', 4))
    watch(client.callFunction({}, 'queue_send', 'mails', 5))
    await env.advance(0)
    expect(started).toEqual([
      'direct queue_send',
      'direct queue_send',
      'queue_send_many',
      'queue_send',
    ])
  })

  it('forgets a call once it is answered', async () => {
    const { abandoned, client, env } = setUp()
    const { signal } = new AbortController()
    expect(await client.callWith({ signal, timeoutMs: 10 }, 'quick')).toBe(7)
    await env.advance(10)
    client.close()
    expect([abandoned, getEventListeners(signal, 'abort')]).toEqual([[], []])
  })

  it('abandons a call once, when it times out or is aborted', async () => {
    const { abandoned, client, env } = setUp()
    const stop = new AbortController()
    const late = watch(client.callWith({ timeoutMs: 10 }, 'late'))
    const aborted = watch(client.callWith({ signal: stop.signal, timeoutMs: 5 }, 'aborted'))
    stop.abort(new Error('enough'))
    await env.advance(9)
    expect([late, aborted]).toEqual([{}, { error: new Error('enough') }])
    await env.advance(1)
    expect(late.error).toMatchObject({ code: 'request_timeout' })
    await expect(client.callWith({ signal: stop.signal }, 'quick')).rejects.toThrow('enough')
    await expect(client.callWith({}, 'broken')).rejects.toThrow('broken')
    client.close()
    expect(abandoned).toEqual(['aborted', 'late'])
  })

  it('rejects open and later calls when it is closed', async () => {
    const { call, client, env } = setUp()
    const open = watch(client.callWith({ timeoutMs: 10 }, 'f'))
    client.close()
    client.drain()
    await client.stopConsumers()
    const later = call('quick')
    await env.advance(0)
    expect([open, later]).toMatchObject(Array(2).fill({ error: { code: 'client_closed' } }))
    expect(env.pendingTimers).toBe(0)
  })

  it('runs 1,000 calls in one turn, and lets 10,000 wait', async () => {
    const { call, client, env, started } = setUp()
    for (let i = 0; i < 10_000; i++) call('f')
    expect(started).toHaveLength(1_000)
    await expect(client.callWith({}, 'quick')).rejects.toMatchObject({ code: 'too_many_pending' })
    await env.advance(0)
    expect(started).toHaveLength(10_000)
  })

  it('defers calls after 4 ms in one turn, but not when the node drains', () => {
    const { call, client, started } = setUp()
    const stop = new AbortController()
    for (let i = 0; i < 4; i++) call('busy')
    watch(client.callWith({ signal: stop.signal }, 'aborted'))
    stop.abort()
    expect(started).toHaveLength(3)
    client.drain()
    expect(started).toEqual(Array(4).fill('busy'))
  })

  it('sends earlier messages before a call, and when the node drains', () => {
    const { call, client, started } = setUp()
    watch(client.send('q', 1))
    call('f')
    watch(client.send('q', 2))
    client.drain()
    expect(started).toEqual(['direct queue_send', 'f', 'direct queue_send'])
  })

  it('asks for messages only between the start and the draining of the node', async () => {
    const { abandoned, call, client, env, started } = setUp()
    client.consume('q', () => {})
    call('f')
    expect(started).toEqual(['f'])
    client.start()
    expect(started).toEqual(['f', 'queue_receive'])
    client.drain()
    client.consume('q', () => {})
    await env.advance(2_000)
    expect([abandoned, client.consumers]).toEqual([['queue_receive', 'queue_cancel_receive'], []])
  })

  it('stops all consumers, also later ones, without asking a node that has not started', async () => {
    const { client, env, started } = setUp()
    const consumer = client.consume('q', () => {})
    expect(client.consumers).toEqual([consumer])
    await client.stopConsumers()
    client.consumeBatch('q', () => {})
    await env.advance(0)
    expect([client.consumers, started]).toEqual([[], []])
  })
})
