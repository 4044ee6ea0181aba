/** A second machine starts from an old snapshot of a node's disk, while that node runs. */
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { createNode, type Node, type SettingsInput } from '../../../src/index.ts'
import { freePort } from '../../node/storage/postgres-server.ts'
import { mpreg } from '../../support/run-mpreg.ts'

const SETTINGS = { host: '127.0.0.1', port: 0, logLevel: 'WARNING' } as const

it.each(['lower', 'higher'])(
  'sets aside the queues of a stale clone at a %s address',
  { timeout: 180_000 },
  async (side) => {
    const folder = mkdtempSync(join(tmpdir(), 'mpreg-cloned-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const logged: string[] = []
    async function start(more: SettingsInput): Promise<Node> {
      const node = await createNode(
        { ...SETTINGS, ...more },
        { logSink: (line) => void logged.push(line) },
      )
      onTestFinished(() => node.stop())
      await node.start()
      return node
    }
    const front = await start({})
    const ports = (await Promise.all([freePort(), freePort()])).sort((a, b) => a - b)
    const [clonePort = 0, ownPort = 0] = side === 'lower' ? ports : ports.toReversed()
    const diskAt = (port: number) => join(folder, `${port}`)
    const machine = (port: number) =>
      start({
        port,
        name: 'shop',
        peers: [front.url],
        persistenceConfig: { mode: 'sqlite', dataDir: diskAt(port) },
      })
    const waitingAt = async (node: Node, queue: string) =>
      ((await node.call('queue_peek', queue, 9)) as { payload: unknown }[]).map(
        (one) => one.payload,
      )
    const names = ['orders', 'recreated']

    const earlier = await machine(ownPort)
    for (const name of names) {
      await earlier.declareQueue(name)
      await earlier.send(name, 'old')
    }
    await earlier.stop()
    cpSync(diskAt(ownPort), diskAt(clonePort), { recursive: true })
    const original = await machine(ownPort)
    await original.declareQueue('orders')
    await original.call('queue_purge', 'orders')
    await original.call('queue_delete', 'recreated')
    await original.declareQueue('recreated')
    for (const name of names) await original.send(name, 'new')

    const clone = await machine(clonePort)
    const verdict = `stale clone of the disk of ${original.url}`
    await vi.waitUntil(() => logged.some((line) => line.includes(verdict)), 60_000)
    for (const name of names)
      for (const node of [clone, original, front])
        await expect.poll(() => waitingAt(node, name), { timeout: 60_000 }).toEqual(['new'])

    await clone.stop()
    const restarted = await machine(clonePort)
    await expect
      .poll(async () => (await mpreg(['doctor', '--json'], { MPREG_URL: restarted.url })).stdout, {
        timeout: 60_000,
      })
      .toContain(verdict)
    await restarted.declareQueue('orders')
    expect(await restarted.call('queue_discard', 'orders')).toMatchObject({
      discarded: [restarted.url],
    })
    await restarted.call('queue_merge', 'recreated')
    await expect
      .poll(() => waitingAt(front, 'recreated'), { timeout: 60_000 })
      .toEqual(['new', 'old'])
    expect(await waitingAt(front, 'orders')).toEqual(['new'])
  },
)
