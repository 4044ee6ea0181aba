/** Exercises every log scope in the table. A user who enables a scope must see some output. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { WebSocket } from 'ws'
import { connect, connectCluster } from '../../../src/client-node.ts'
import { createRealEnv } from '../../../src/core/base/index.ts'
import { createLog, createLogScopes, type Log } from '../../../src/core/telemetry/index.ts'
import { createPortAllocator, createSocketNetwork } from '../../../src/core/transport/index.ts'
import { createEnhancedAdapter } from '../../../src/extras/toolkit/index.ts'
import { createNode, type Node } from '../../../src/node/app/index.ts'
import { definitions } from '../../../src/node/host/systems/definitions.ts'
import { createTestFabric, waitUntil } from '../../../src/testing.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { createFederation } from '../../cluster/fabric/clusters.ts'
import { addQueue } from '../../support/add-queue.ts'

/** The root scope is left out: no component logs under it, and it stands for all scopes. */
const expected = Object.keys(
  createLogScopes(...definitions.map(({ logScopes = {} }) => logScopes)).components,
).filter((scope) => scope !== 'mpreg')

/** The levels at which each scope has logged. */
class Heard {
  readonly #levels = new Map<string, Set<string>>()

  add({ level, scope }: { readonly level: string; readonly scope: string }): void {
    this.#levels.set(scope, (this.#levels.get(scope) ?? new Set()).add(level))
  }

  has(scope: string, level?: string): boolean {
    const levels = this.#levels.get(scope)
    return levels !== undefined && (level === undefined || levels.has(level))
  }
}

describe('log scopes at DEBUG', () => {
  it('produce output for every component that exists', async () => {
    const heard = new Heard()
    await Promise.all([
      nodesInVirtualTime(heard),
      nodeOnSockets(heard),
      clientsAndAdapters(heard),
      groupOnDisk(heard),
    ])
    expect(expected.filter((scope) => !heard.has(scope))).toEqual([])
    // Lines of other levels come without the scope too, so only DEBUG lines make it worth naming.
    const named = expected.filter((scope) => GUIDE_SCOPES.includes(scope))
    expect(named.filter((scope) => !heard.has(scope, 'DEBUG'))).toEqual([])
  })
})

/** The scopes in the operator's guide of the Python implementation, apart from `mpreg`. */
const GUIDE_SCOPES = [
  ...[
    'server',
    'cluster',
    'goodbye',
    'connection.events',
    'port_allocator',
    'tasks',
    'client',
    'client.api',
    'client.pubsub',
  ],
  ...[
    'queue',
    'queue.manager',
    'cache',
    'cache.store',
    'raft.impl',
    'raft.rpc',
    'raft.storage',
    'raft.tasks',
  ],
  ...[
    'gossip',
    'peer_directory',
    'membership',
    'router',
    'route_control',
    'link_state',
    'connection',
  ].map((name) => `fabric.${name}`),
  ...[
    'consensus',
    'resilience',
    'alerting',
    'monitoring',
    'auto_discovery',
    'hubs',
    'hub_registry',
  ].map((name) => `fabric.${name}`),
  ...[
    'hub_hierarchy',
    'queue',
    'queue_federation',
    'cache',
    'federation',
    'blockchain',
    'metrics',
  ].map((name) => `fabric.${name}`),
  ...[
    'connection',
    'rpc_registry',
    'monitoring',
    'cache_ops',
    'cache_pubsub',
    'location_consistency',
    'timer',
  ].map((name) => `core.${name}`),
  ...[
    'topic_dependency',
    'transport.factory',
    'transport.adapter',
    'transport.circuit_breaker',
  ].map((name) => `core.${name}`),
]
/** Scopes that are not implemented yet. Remove a scope from this list when you add it. */
const AWAITED = ['fabric.auto_discovery']

describe('a node with all 49 scopes of the guide as debug scopes', () => {
  it('warns about none of them', async () => {
    const lines: string[] = []
    const node = await startNode({ logLevel: 'WARNING', logDebugScopes: GUIDE_SCOPES }, (line) =>
      lines.push(line),
    )
    await node.stop()
    const named = lines.flatMap(
      (line) => /(?:nothing|no component) logs under "([^"]+)"/.exec(line)?.[1] ?? [],
    )
    expect(new Set(GUIDE_SCOPES).size).toBe(49)
    expect(named.filter((scope) => !AWAITED.includes(scope)).sort()).toEqual([])
  })
})

describe('the log of a running node', () => {
  it('changes level and scopes over HTTP, and shows its latest lines there', async () => {
    const node = await startNode({ logLevel: 'WARNING', monitoringToken: 'a-token' })
    const url = `${node.monitoringUrl}/log`
    const change = async (body: object, token?: string) => {
      const headers = token === undefined ? {} : { authorization: `Bearer ${token}` }
      return await fetch(url, { method: 'POST', body: JSON.stringify(body), headers })
    }
    const lines = async (query: string) => {
      const { lines } = (await (await fetch(`${url}/lines?${query}`)).json()) as {
        lines: { scope: string; level: string; message: string }[]
      }
      // Timer warnings are ignored, because a busy machine delays any event loop.
      return lines.filter(({ scope }) => scope !== 'core.timer')
    }
    await node.call('echo', 1)
    expect(await lines('')).toEqual([])
    expect((await change({ debug_scopes: ['core.rpc_registry'] })).status).toBe(401)
    const { log } = (await (
      await change({ debug_scopes: ['core.rpc_registry', 'fabric.blokchain'] }, 'a-token')
    ).json()) as {
      log: object
    }
    expect(log).toMatchObject({
      level: 'WARNING',
      warnings: ['no component logs under "fabric.blokchain", did you mean "fabric.blockchain"?'],
    })

    node.register('twice', (value: number) => value * 2)
    const [registered, ...more] = await lines('scope=core.rpc_registry&level=debug')
    expect(registered).toMatchObject({ level: 'DEBUG', scope: 'core.rpc_registry' })
    expect(registered?.message).toMatch(/^registered twice 1\.0\.0 id=twice /)
    expect(more).toEqual([])

    await change({ debug_scopes: [], level: 'error' }, 'a-token')
    node.unregister('twice')
    expect(await lines('')).toHaveLength(1)
  })
})

/** Runs two bridged clusters with calls, publications, a goodbye, a crash and a frozen node. */
async function nodesInVirtualTime(heard: Heard): Promise<void> {
  const federation = await createFederation({
    nodes: { alpha: 2, beta: 2 },
    bridges: [['alpha', 'beta']],
    settings: {
      logLevel: 'DEBUG',
      fabricLinkStateMode: 'prefer',
      enableDefaultQueue: true,
      enableDefaultCache: true,
      cacheCapacityMb: 8,
      enableProposals: true,
      enableLedger: true,
    },
  })
  const { fabric } = federation
  onTestFinished(() => fabric.close())
  const note = (): void => {
    for (let index = 0; index < fabric.size; index++)
      for (const record of fabric.records(index)) heard.add(record)
  }
  await fabric.until(() => federation.routed() && fabric.converged(), 30_000)
  note()
  expect(await federation.callFrom(0, 'beta')).toBe('beta')
  fabric.node(0).subscribe(['orders.#'], () => {})
  fabric.node(1).publish('orders.new', 1)
  const { queues } = fabric.node(0)
  fabric.node(0).proposals?.propose('limit', 1)
  await fabric.settle(Promise.resolve(fabric.node(0).ledger?.record('limit')))
  fabric.node(0).services.register({ name: 'web', port: 80, check: false })
  await addQueue(fabric.node(0), 'orders', { message_ttl_seconds: 1 })
  await queues?.sendAnywhere('orders', 1, { topic: 'orders.new' })
  await addQueue(fabric.node(2), 'far')
  await fabric.until(() => queues?.discover('far').length === 1, 5_000)
  await fabric.settle(Promise.resolve(queues?.sendAnywhere('far', 1)))
  await fabric.settle(
    Promise.resolve(queues?.sendToClusters('far', 1, { clusters: ['beta'], quorum: 1 })),
  )
  note()
  await fabric.settle(Promise.resolve(fabric.node(0).cache?.fetch('orders:1', () => 1)))
  fabric.stall(1, 2_000)
  await fabric.advance(5_000)
  note()
  await fabric.stop(3)
  await fabric.advance(2_000)
  note()
  fabric.crash(1, { silent: true })
  // Members are probed in a random order, so the time until a crash is noticed varies.
  await fabric.advance(20_000)
  note()
  await hubInVirtualTime(heard)
}

async function hubInVirtualTime(heard: Heard): Promise<void> {
  using fabric = await createTestFabric({
    nodes: 2,
    seed: 1,
    settings: (index) => ({
      clusterId: `c${index}`,
      peers: [],
      federationConfig: { federationMode: 'permissive_bridging' },
      fabricHubs: ['ws://n0:7000'],
      logLevel: 'DEBUG',
    }),
  })
  await fabric.advance(1_000)
  await fabric.call(1, 'of.no.cluster').catch(() => {})
  for (const index of [0, 1]) for (const record of fabric.records(index)) heard.add(record)
}

/** Exercises the scopes that need sockets, threads or the real clock. */
async function nodeOnSockets(heard: Heard): Promise<void> {
  const node = await startNode(
    // Nothing listens on port 9, so no span can be exported.
    {
      logLevel: 'DEBUG',
      logFormat: 'json',
      otlpEndpoint: 'http://127.0.0.1:9',
      allowedOrigins: ['https://console.example'],
      persistenceConfig: { mode: 'memory' },
      enableDefaultCache: true,
      cacheCapacityMb: 8,
      autoDiscovery: { backends: [{ protocol: 'static_config', configPath: 'no-clusters.json' }] },
    },
    (record) => heard.add(JSON.parse(record)),
  )
  node.register('later', { module: new URL('./fixtures/cpu.ts', import.meta.url), export: 'add' })
  await node.call('later', 1, 2).catch(() => {})
  await node.call('echo', 1)
  node.cache?.notify('visits', { topic: 'visits.changed' })
  await using client = await connect(node.url)
  await client.cache.counter('visits:1').add()
  await client.callWith({ waitFor: { visits: { cache: 'visits:1' } } }, 'echo', 'visits')
  await fetch(`${node.monitoringUrl}/health`)
  await refusedConnection(node)
  await waitUntil('all have logged', () =>
    ['core.monitoring', 'fabric.metrics', 'fabric.alerting', 'core.tracing'].every((scope) =>
      heard.has(scope),
    ),
  )
  await node.stop()
}

/** Runs two members of a coordination group. */
async function groupOnDisk(heard: Heard): Promise<void> {
  const base = mkdtempSync(join(tmpdir(), 'mpreg-scopes-'))
  onTestFinished(() => rmSync(base, { recursive: true, force: true }))
  const urls = (await freePorts(2)).map((port) => `ws://127.0.0.1:${port}`)
  const nodes = await Promise.all(
    urls.map((url, index) =>
      startNode(
        {
          ...{
            port: Number(new URL(url).port),
            peers: urls.slice(0, index),
            coordinationMembers: urls,
          },
          ...{
            logLevel: 'DEBUG',
            logFormat: 'json',
            persistenceConfig: { mode: 'sqlite', dataDir: join(base, `${index}`) },
          },
        },
        (record) => heard.add(JSON.parse(record)),
      ),
    ),
  )
  await (await nodes[1]?.coordination?.lock('nightly'))?.release()
}

/** Exercises the libraries that applications use: clients and transport adapters. */
async function clientsAndAdapters(heard: Heard): Promise<void> {
  const env = createRealEnv({ log: createScopeLog(heard).root })
  const { url } = await startNode({ monitoringEnabled: false })
  await using client = await connect({ url, env })
  await client.call('echo', 1)
  await client.subscribe('orders.#', () => {})
  await using cluster = await connectCluster({ seeds: [url], env })
  await cluster.call('echo', 1)

  const base = mkdtempSync(join(tmpdir(), 'mpreg-scopes-'))
  const ports = createPortAllocator({ lockBase: base })
  onTestFinished(() => {
    ports.close()
    rmSync(base, { recursive: true, force: true })
  })
  const adapter = createEnhancedAdapter(
    { env, network: createSocketNetwork({ env }), ports },
    {
      handler: (_protocol, connection) => connection.close(),
      circuitBreaker: { failureThreshold: 1 },
    },
  )
  await adapter.start(['tcp'])
  await adapter.request('tcp://127.0.0.1:9', 'hello').catch(() => {})
  await adapter.stop()
}

function createScopeLog(heard: Heard): Log {
  return createLog({
    clock: { wall: () => 0, monotonic: () => 0 },
    level: 'DEBUG',
    debugScopes: [],
    format: 'json',
    sink: (record) => heard.add(JSON.parse(record)),
  })
}

async function startNode(
  settings: object,
  logSink: (record: string) => unknown = () => {},
): Promise<Node> {
  const node = await createNode({ port: 0, ...settings }, { logSink })
  onTestFinished(() => node.stop())
  await node.start()
  return node
}

/** Tries to connect as a web page of a foreign origin would. */
function refusedConnection({ url }: Node): Promise<void> {
  const socket = new WebSocket(url, { headers: { origin: 'https://elsewhere.example' } })
  return new Promise((resolve) => socket.once('error', () => resolve()))
}
