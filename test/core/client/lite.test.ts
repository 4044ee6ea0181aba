/** The client of `mpreg/lite`, on the platform's WebSocket and against real nodes. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { createNode, type SettingsInput } from '../../../src/index.ts'
import { connect, type LiteOptions, RpcError } from '../../../src/lite.ts'
import { startSite, tokenOf } from '../../cluster/users/users-world.ts'
import { browserBundle } from '../../support/browser-bundle.ts'
import { stopNow } from '../../support/stop-now.ts'

interface Shop {
  functions: { same(text: string): string; fail(): void; hang(): void }
  topics: { sold: number }
}

async function startNode(settings: SettingsInput = {}) {
  const quiet = {
    port: 0,
    monitoringEnabled: false,
    logLevel: 'CRITICAL',
    drainSeconds: 0,
  } as const
  const node = await createNode<Shop>({ ...quiet, ...settings })
  node.register('same', (text) => text)
  node.register('fail', () => Promise.reject(new Error('no stock')))
  node.register('hang', () => new Promise(() => {}))
  await node.start()
  onTestFinished(() => stopNow(node))
  return node
}

async function open(options: LiteOptions) {
  const client = await connect<Shop>(options)
  onTestFinished(() => client.close())
  return client
}

async function compressedSize(source: string): Promise<number> {
  const { gzipBytes, imports } = await browserBundle(source)
  expect(imports).toEqual([])
  return gzipBytes
}

describe('the lite client', () => {
  it('is no larger than socket.io-client', async () => {
    expect(
      await compressedSize("export { connect, RpcError } from 'mpreg/lite'"),
    ).toBeLessThanOrEqual(await compressedSize("export { io } from 'socket.io-client'"))
  })

  it('calls functions, keeps text as text, and rejects as the full client does', async () => {
    const client = await open({ url: (await startNode()).url })
    expect(await client.call('same', '@call.x')).toBe('@call.x')
    await expect(client.call('fail')).rejects.toBeInstanceOf(RpcError)
    await expect(client.call('absent' as never)).rejects.toMatchObject({
      code: 'command_not_found',
    })
  })

  it('warns of a gap in the backlog if it has no onGap', async () => {
    using warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
    const node = await startNode()
    for (let n = 0; n <= 1_000; n++) node.publish('sold', n)
    const client = await open({ url: node.url })
    await client.subscribe('sold', () => {}, { backlogSeconds: 600 })
    await expect
      .poll(() => String(warn.mock.calls))
      .toMatch(/to sold may have missed messages.*onGap/)
  })

  it('ends a call at its timeout and when it is closed', async () => {
    const { url } = await startNode()
    const hasty = await open({ url, timeoutMs: 1 })
    await expect(hasty.call('hang')).rejects.toMatchObject({ name: 'RequestTimeoutError' })
    const client = await open({ url })
    const call = client.call('hang')
    await client.close()
    await expect(call).rejects.toMatchObject({ name: 'ClientClosedError' })
    await expect(client.call('same', '')).rejects.toMatchObject({ name: 'ClientClosedError' })
  })

  it('restores its subscriptions, and sends the calls that waited for the connection', async () => {
    const first = await startNode()
    const states: string[] = []
    const client = await open({ url: first.url, onState: (state) => states.push(state) })
    const sold: number[] = []
    await client.subscribe('sold', ({ payload }) => sold.push(payload), { backlogSeconds: 60 })
    for (const no of [1, 2]) first.publish('sold', no)
    await expect.poll(() => sold).toEqual([1, 2])
    await first.stop()
    await expect.poll(() => client.state).toBe('disconnected')
    const waiting = client.call('same', 'later')
    const second = await startNode({ port: Number(new URL(first.url).port) })
    second.publish('sold', 3)
    expect(await waiting).toBe('later')
    await expect.poll(() => sold).toEqual([1, 2, 3])
    expect(states).toEqual(['connected', 'disconnected', 'connected'])
  })

  it("logs in with a function's token, and learns why it is refused", async () => {
    const { url } = await startSite()
    const client = await open({ url, authToken: () => tokenOf({ id: 'ann', subscribe: ['own'] }) })
    await expect(client.subscribe('sold', () => {})).rejects.toThrow('sold')
    await (await connect(url, { authToken: tokenOf({ id: 'bob' }) })).close()
    await expect(open({ url })).rejects.toMatchObject({ name: 'AccessDeniedError' })
  })

  it('names the full client for an option that it lacks', async () => {
    const client = await open({ url: (await startNode()).url })
    await expect(open({ url: 'ws://127.0.0.1:1', contract: {} } as never)).rejects.toThrow(
      "mpreg/lite has no option 'contract'; use mpreg/client",
    )
    await expect(client.subscribe('sold', () => {}, { presence: 1 })).rejects.toThrow(
      'mpreg/client',
    )
  })
})
