/** Checks `declareQueue` with real sockets, clients and SQLite files. */
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect, connectCluster, createNode, type SettingsInput } from '../../../src/index.ts'

const PATIENT = { timeout: 30_000, interval: 25 }

function sqlite(): SettingsInput {
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-declare-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }))
  return { persistenceConfig: { mode: 'sqlite', dataDir } }
}

async function create(settings: SettingsInput = {}) {
  const lines: string[] = []
  const base = { host: '127.0.0.1', port: 0, logLevel: 'WARNING', drainSeconds: 0 } as const
  const logSink = (line: string) => void lines.push(line)
  const node = await createNode({ ...base, ...settings }, { logSink })
  onTestFinished(() => node.stop())
  return { node, warnings: (text: string) => lines.filter((line) => line.includes(text)) }
}

async function start(settings: SettingsInput = {}) {
  const created = await create(settings)
  await created.node.start()
  return created
}

async function closing<T extends { close(): Promise<void> }>(opening: Promise<T>): Promise<T> {
  const client = await opening
  onTestFinished(() => client.close())
  return client
}

describe('a declared queue', () => {
  it('can be declared before the start, which applies the declaration', async () => {
    const { node } = await create()
    await expect(node.declareQueue('mails', { maxSize: -1 })).rejects.toThrow('max_size must be')
    expect((await node.declareQueue('mails', { maxRetries: 8 })).status).toBe('deferred')
    node.consume('mails', ({ payload }) => payload)
    await node.start()
    expect(await (await node.submit('mails', 'ada')).result()).toBe('ada')
    expect(node.queues?.info('mails')?.config.max_retries).toBe(8)
  })

  it('is back after a restart without a declaration, with its messages and latest options', async () => {
    const storage = sqlite()
    const { node: first } = await start(storage)
    await first.declareQueue('calls', { maxSize: 100, maxDeliveriesPerSecond: 50 })
    await first.send('calls', 'waits')
    await first.declareQueue('calls', { maxSize: 5_000, maxDeliveriesPerSecond: 5 })
    await first.stop()
    const { node } = await start(storage)
    expect(await node.anywhere.queues.info('calls')).toMatchObject({
      config: { max_size: 5_000, max_deliveries_per_second: 5 },
      statistics: { current_queue_size: 1 },
    })
  })

  it('is stored by a node with storage if the declaring node has none', async () => {
    const { node: server } = await start({ ...sqlite(), enableDefaultQueue: true })
    const { node: worker } = await start({ peers: [server.url] })
    // A declaration waits only three seconds for the first link, which a busy machine can exceed.
    await vi.waitUntil(() => worker.listPeers().length === 1, PATIENT)
    expect((await worker.declareQueue('mails')).status).toBe('created')
    expect([server, worker].map(({ queues }) => queues?.list().length)).toEqual([1, 0])
  })

  it('is not created twice while its node restarts, and gets the new options afterwards', async () => {
    const storage = sqlite()
    const { node: owner } = await start(storage)
    await owner.declareQueue('mails', { maxRetries: 1 })
    const { node: other } = await start({ ...sqlite(), peers: [owner.url] })
    await other.declareQueue('mails', { maxRetries: 1 })
    await owner.stop()
    const { node: next, warnings } = await start({ ...sqlite(), peers: [other.url] })
    expect(await next.declareQueue('mails', { maxRetries: 8 })).toMatchObject({
      status: 'deferred',
      reason: expect.stringContaining('has the queue and is unreachable'),
    })
    expect(next.queues?.list()).toEqual([])
    const { node: back } = await start({ ...storage, peers: [other.url, next.url] })
    await vi.waitFor(() => expect(back.queues?.info('mails')?.config.max_retries).toBe(8), PATIENT)
    expect(warnings('declaration of queue mails')).not.toEqual([])
  })
})

describe('clients', () => {
  it('declare and update queues on a node without settings', async () => {
    const { node } = await start()
    const client = await closing(connect(node.url))
    const cluster = await closing(connectCluster({ seeds: node.url }))
    expect((await client.declareQueue('mails')).status).toBe('created')
    expect((await cluster.declareQueue('mails', { maxRetries: 8 })).status).toBe('updated')
    expect(await client.queues.update('mails', { maxRetries: 9 })).toEqual({
      status: 'updated',
      changes: { maxRetries: { from: 8, to: 9 } },
    })
    await expect(client.queues.update('male', {})).rejects.toThrow('does not exist')
  })

  it('leave the queues of their node off if another node has queues', async () => {
    const { node: server } = await start({ enableDefaultQueue: true })
    const { node: gateway } = await start({ peers: [server.url] })
    await vi.waitFor(() => gateway.anywhere.queues.list(), PATIENT)
    await (await closing(connect(gateway.url))).declareQueue('mails')
    expect(server.queues?.get('mails')).toBeDefined()
    expect(gateway.queues).toBeUndefined()
  })

  it('cannot turn queues on against the setting, or through a web server', async () => {
    const { node: off } = await start({ enableDefaultQueue: false })
    await expect(off.declareQueue('mails')).rejects.toThrow("no node registers 'queue_declare'")
    const { node } = await start({ anonymousAccess: 'web' })
    const server = createServer()
    node.attach(server)
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    onTestFinished(() => void server.close())
    const { port } = server.address() as AddressInfo
    const browser = await closing(connect(`ws://127.0.0.1:${port}/mpreg`))
    await expect(browser.declareQueue('mails')).rejects.toThrow(/no node of cluster|may not/)
    expect(node.queues).toBeUndefined()
  })
})
