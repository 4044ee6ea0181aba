/**
 * In production, a node holds confirmed state only in a storage, or in memory that it has chosen.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { Sync } from '../../../src/cluster/fabric/sync/sync.ts'
import { createNode, type Node, NoStorageError, type SettingsInput } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'

const REFUSAL = /has no storage/
const BASE = {
  port: 0,
  monitoringEnabled: false,
  logLevel: 'CRITICAL',
  // With this preset, a first message or job creates its queue.
  queuePreset: 'standard',
} as const

beforeEach(() => void vi.stubEnv('NODE_ENV', 'production'))
afterEach(() => void vi.unstubAllEnvs())

function folder(): string {
  const path = mkdtempSync(join(tmpdir(), 'mpreg-production-'))
  onTestFinished(() => rmSync(path, { recursive: true, force: true }))
  return path
}

async function created(settings: SettingsInput = {}): Promise<Node> {
  const node = await createNode({ ...BASE, ...settings })
  onTestFinished(() => node.stop())
  return node
}

async function started(settings: SettingsInput = {}): Promise<Node> {
  const node = await created(settings)
  await node.start()
  return node
}

const startedKeeper = () =>
  started({ enableDefaultQueue: true, persistenceConfig: { dataDir: folder() } })

/** Resolves when a node without a storage knows the functions of one that has a storage. */
async function linkedToKeeper() {
  const keeper = await startedKeeper()
  keeper.register('keeper.ping', () => null)
  const worker = await started({ enableDefaultQueue: true, peers: [keeper.url] })
  await vi.waitFor(() => worker.call('keeper.ping'), { timeout: 20_000 })
  return { keeper, worker }
}

const queuesOf = (node: Node) => node.queues?.list().map(({ name }) => name) ?? []

const CREATIONS: [string, (node: Node) => Promise<unknown>][] = [
  ['a declaration', (node) => node.declareQueue('mails')],
  ['a first message', (node) => node.send('mails', 1)],
  ['a first job', (node) => node.submit('mails', 1)],
  ['a workflow', (node) => node.workflow('order', () => 1).ready],
]

describe('a node without a storage', () => {
  it.for<[string, (node: Node) => Promise<unknown>]>([
    ...CREATIONS,
    ['a run', (node) => node.workflow('order', () => 1) && node.workflows.start('order', null)],
    ['a call of queue_create', (n) => n.callWith({ kwargs: { queue_name: 'a' } }, 'queue_create')],
  ])('refuses %s', async ([, create]) => {
    const node = await started({ enableDefaultQueue: true })

    await expect(create(node)).rejects.toThrow(REFUSAL)
    expect(queuesOf(node)).toEqual([])
  })

  it.for<SettingsInput>([
    {},
    { databaseUrl: undefined },
    { databaseUrl: '' },
    { persistenceConfig: {} },
    { persistenceConfig: { dataDir: undefined } },
    { persistenceConfig: { dataDir: '' } },
    { persistenceConfig: { postgresUrl: '' } },
    { persistenceConfig: { mode: 'off' } },
  ])('does not start with a workflow and %o', async (settings) => {
    const node = await created(settings)
    node.workflow('order', () => 1)

    await expect(node.start()).rejects.toThrow(NoStorageError)
  })

  it('refuses a ledger and personal tokens, unless it chooses memory', async () => {
    const key = join(folder(), 'token.key')
    writeFileSync(key, 'ab'.repeat(32), { mode: 0o600 })

    for (const settings of [{ enableLedger: true }, { tokenKeyFiles: [key] }]) {
      await expect(started(settings)).rejects.toMatchObject({ code: 'no_storage' })
      await started({ ...settings, persistenceConfig: { mode: 'memory' } })
    }
  })

  it.for(CREATIONS)('leaves the queue of %s to a node with a storage', async ([, create]) => {
    const { keeper, worker } = await linkedToKeeper()

    await create(worker)

    expect([queuesOf(worker), queuesOf(keeper).length]).toEqual([[], 1])
  })

  it('waits for the functions of a linked node before it refuses a queue', async () => {
    const keeper = await startedKeeper()
    const slow = vi.spyOn(Sync.prototype, 'receiveFrame').mockImplementation(() => {})
    onTestFinished(() => slow.mockRestore())
    const worker = await started({ enableDefaultQueue: true, peers: [keeper.url] })

    expect(await worker.declareQueue('mails')).toMatchObject({ status: 'deferred' })
    slow.mockRestore()

    await expect.poll(() => queuesOf(keeper), { timeout: 60_000 }).toEqual(['mails'])
  }, 90_000)

  it('keeps the order of the messages that create a queue on another node', async () => {
    const { worker } = await linkedToKeeper()
    const [sends, received] = [[] as Promise<unknown>[], [] as unknown[]]
    const numbers = Array.from({ length: 30 }, (_, n) => n)

    for (const n of numbers) {
      sends.push(worker.send('mails', n))
      await new Promise(setImmediate)
    }
    await Promise.all(sends)
    worker.consume('mails', ({ payload }) => void received.push(payload), { concurrency: 1 })

    await expect.poll(() => received).toEqual(numbers)
  })
})

it('a node that chooses memory holds queues', async () => {
  const node = await started({ persistenceConfig: { mode: 'memory' } })
  await node.declareQueue('mails')
  expect(queuesOf(node)).toEqual(['mails'])
})

it('the nodes of a test fabric hold queues', async () => {
  using fabric = await createTestFabric({ nodes: 1, seed: 1 })
  await fabric.settle(fabric.node(0).declareQueue('mails'))
  expect(queuesOf(fabric.node(0))).toEqual(['mails'])
})

describe('a proposal in production', () => {
  it('is refused by a lone node without a storage, which may have had peers before', async () => {
    const { proposals } = await started({ enableProposals: true })
    proposals?.judge('quota', () => true)
    expect(() => proposals?.propose('quota', 1)).toThrow('has not joined its cluster')
    const alone = await proposals?.propose('quota', 2, { majority: false }).ended
    expect(alone?.status).toBe('committed')
  })

  it('is decided by a lone node whose storage shows that it has had no peers', async () => {
    const persistenceConfig = { dataDir: folder() }
    const { proposals } = await started({ enableProposals: true, persistenceConfig })
    proposals?.judge('quota', () => true)
    expect((await proposals?.propose('quota', 1).ended)?.status).toBe('committed')
  })
})
