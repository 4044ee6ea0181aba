/** A value is copied when it is handed over, and each receiver gets a copy of its own. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { afterAll, beforeAll, describe } from 'vitest'
import { type Client, connect, connectCluster, createNode, type Node } from '../../../src/index.ts'
import { connect as connectLite, connectWithJobs } from '../../../src/lite.ts'
import { createTestFabric, type TestFabric } from '../../../src/testing.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { addReceivers, SLOW_CONTRACT } from './receivers.ts'
import { walkMethods } from './walk.ts'

const SETTINGS = {
  enableDefaultCache: true,
  enableDefaultQueue: true,
  enableLedger: true,
  enableProposals: true,
  queuePreset: 'standard',
} as const

describe.for([
  { kind: 'without a contract', contract: undefined },
  { kind: 'with asynchronous schemas', contract: SLOW_CONTRACT },
])('$kind', { timeout: 60_000 }, ({ contract }) => {
  let node: Node
  let dataDir: string
  beforeAll(async () => {
    const [port = 0] = await freePorts(1)
    dataDir = mkdtempSync(path.join(tmpdir(), 'mpreg-values-'))
    const own = {
      port,
      persistenceConfig: { mode: 'sqlite', dataDir } as const,
      coordinationMembers: [`ws://127.0.0.1:${port}`],
      monitoringEnabled: false,
    }
    node = (await createNode({ ...SETTINGS, ...own, logLevel: 'CRITICAL' }, { contract })) as Node
    await node.start()
    await addReceivers(node)
  })
  afterAll(() => node.stop().then(() => rmSync(dataDir, { recursive: true })))

  describe('a node', () => walkMethods(() => ({ api: node, node })))

  const options = { contract }
  describe.for(
    Object.entries({
      'a client': (url: string) => connect({ ...options, url }),
      'a cluster client': (url: string) => connectCluster({ ...options, seeds: [url] }),
      'the lite client': (url: string) => connectLite(url),
      'the lite client with jobs': (url: string) => connectWithJobs({ url, contract } as never),
    }),
  )('%s', ([, open]) => {
    let api: Pick<Client, 'close'>
    beforeAll(async () => {
      api = await open(node.url)
    })
    afterAll(() => api.close())
    walkMethods(() => ({ api, node }))
  })
})

describe('a fabric in virtual time', { timeout: 60_000 }, () => {
  let fabric: TestFabric
  let client: Client
  const node = (): Node => fabric.node(0)
  const settle = <T>(work: Promise<T>): Promise<T> => fabric.settle(work)
  beforeAll(async () => {
    fabric = await createTestFabric({ nodes: 1, seed: 1, settings: SETTINGS })
    await settle(addReceivers(node()))
    client = await fabric.client(0)
  })
  afterAll(() => fabric.close())

  describe('its client', () =>
    walkMethods(() => ({ api: client, node: node(), settle }), /^coordination/))

  describe('its method call', () => {
    const api = { call: (fun: string, ...args: unknown[]) => fabric.call(0, fun, ...args) }
    walkMethods(() => ({ api, node: node(), settle }))
  })
})
