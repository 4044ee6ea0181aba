import { describe, expect, it } from 'vitest'
import { createMemoryNetwork } from '../../../test/support/memory-network.ts'
import { createVirtualEnv } from '../base/index.ts'
import { Reconnector } from './reconnect.ts'
import type { Connection, Listener } from './transport.ts'

function setUp() {
  const env = createVirtualEnv({ seed: 1 })
  const network = createMemoryNetwork({ env })
  const accepted: Connection[] = []
  const waits: { readonly atMs: number; readonly error: Error }[] = []
  const closes: number[] = []
  const texts: string[] = []
  const link = new Reconnector(
    { env, dial: (signal) => network.dial('ws://memory:7', { signal }) },
    {
      handlers: () => ({
        message: (text) => void texts.push(text),
        malformed: () => {},
        close: (info) => void closes.push(info.code),
      }),
      onWaiting: (error) => void waits.push({ atMs: env.clock.monotonic(), error }),
    },
  )
  const listen = (): Promise<Listener> =>
    network.listen({ protocol: 'ws', host: 'memory', port: 7 }, (connection) => {
      accepted.push(connection)
      connection.attach({ message: () => {}, malformed: () => {}, close: () => {} })
      connection.send(`welcome ${accepted.length}`)
    })
  return { env, listen, link, accepted, waits, closes, texts }
}

/**
 * Checks that each delay is between half and all of a back-off that starts at one second and
 * doubles.
 */
function expectGrowingDelays(waits: readonly { readonly atMs: number }[]): void {
  for (const [i, { atMs }] of waits.slice(1).entries()) {
    const delayMs = atMs - (waits[i]?.atMs ?? 0)
    const full = Math.min(30_000, 1000 * 2 ** i)
    expect(delayMs).toBeGreaterThanOrEqual(full / 2)
    expect(delayMs).toBeLessThanOrEqual(full)
  }
}

describe('reconnector', () => {
  it('retries with increasing, jittered delays until the server is listening', async () => {
    const { env, listen, link, waits, texts } = setUp()
    link.start()
    await env.advance(20_000)
    expect(waits.length).toBeGreaterThanOrEqual(4)
    for (const { error } of waits) expect(error.message).toContain('no listener')
    expectGrowingDelays(waits)
    await listen()
    await env.advance(30_000)
    expect(texts).toEqual(['welcome 1'])
  })

  it('reconnects after a loss, starting from the shortest delay if the connection was stable', async () => {
    const { env, listen, link, accepted, waits, closes, texts } = setUp()
    await listen()
    link.start()
    await env.advance(10_000)
    accepted[0]?.close(1001, 'restart')
    await env.advance(1_000)
    expect(closes).toEqual([1001])
    expect(waits).toMatchObject([{ error: { message: 'Connection closed: 1001 restart' } }])
    expect(texts).toEqual(['welcome 1', 'welcome 2'])
  })

  it('does not hammer a server that drops every new connection', async () => {
    const { env, listen, link, accepted, waits } = setUp()
    await listen()
    link.start()
    for (let i = 0; i < 6; i++) {
      await env.runUntil(() => accepted.length > i, 60_000)
      accepted[i]?.close()
      await env.runUntil(() => waits.length > i, 60_000)
    }
    expectGrowingDelays(waits)
  })

  it.each([
    ['waits', false],
    ['is connected', true],
  ])('stops dialing when it is stopped while it %s', async (_, isListening) => {
    const { accepted, env, listen, link } = setUp()
    if (isListening) await listen()
    link.start()
    await env.advance(10_000)
    expect(accepted).toHaveLength(isListening ? 1 : 0)
    link.stop()
    if (!isListening) await listen()
    await env.advance(60_000)
    expect(accepted.filter(({ isOpen }) => isOpen)).toEqual([])
    expect(accepted).toHaveLength(isListening ? 1 : 0)
    expect(env.pendingTimers).toBe(0)
  })
})

it('gives up a dial that began while offline as soon as the network is back', async () => {
  const virtual = createVirtualEnv({ seed: 1 })
  const listeners = new Set<() => void>()
  const onOnline = (listener: () => void) => {
    listeners.add(listener)
    return () => void listeners.delete(listener)
  }
  const network = createMemoryNetwork({ env: virtual })
  const accepted: Connection[] = []
  const ignoring = { message() {}, malformed() {}, close() {} }
  await network.listen({ protocol: 'ws', host: 'memory', port: 7 }, (connection) => {
    accepted.push(connection)
    connection.attach(ignoring)
  })
  let isOnline = true
  const dial = (signal: AbortSignal): Promise<Connection> =>
    isOnline
      ? network.dial('ws://memory:7', { signal })
      : new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
  const link = new Reconnector(
    { env: { ...virtual, onOnline }, dial },
    { handlers: () => ignoring, onWaiting() {} },
  )
  const goOnline = async () => {
    isOnline = true
    for (const listener of listeners) listener()
    await virtual.advance(100)
  }
  link.start()
  await virtual.advance(100)
  await goOnline()
  expect(accepted).toHaveLength(1)

  isOnline = false
  accepted[0]?.close()
  await virtual.advance(5_000)
  await goOnline()
  expect(accepted).toHaveLength(2)

  await virtual.advance(60_000)
  link.stop()
  expect([accepted.length, listeners.size]).toEqual([2, 0])
})
