/** The places where generated programs run. Each has two nodes with storage. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Cancel, createRealEnv, type Env, silentLog } from '../../../../src/core/base/index.ts'
import {
  createNode,
  type EncryptionOptions,
  type Node,
  type SettingsInput,
} from '../../../../src/index.ts'
import { createTestFabric } from '../../../../src/testing.ts'
import { freePorts } from '../../../../src/tools/testing/index.ts'
import type { DiskFault } from './cases.ts'
import { StallingProxy } from './stalling-proxy.ts'

export interface World {
  /** The clock and timers of the test and its workers. */
  readonly env: Env
  /** Whether time is real, so that a busy machine may end a delivery. */
  readonly isReal: boolean
  /** Whether the nodes have not met yet, and so have separate queues. */
  readonly isApart: boolean
  /** Returns undefined while the node is down. */
  node(index: number): Node | undefined
  restart(index: number): Promise<void>
  /** Resolves when the node runs again. */
  freeze?(index: number, ms: number): Promise<void>
  /** Makes writes fail, and ends the node. It resolves when the node runs again. */
  failDisk?(fault: DiskFault, kills: boolean): Promise<void>
  meet(): Promise<void>
  /** Makes some statements that match reach the database after their repetition. */
  stall?(statements: RegExp): void
  /** The exports of workers.ts from the bundle for browsers, if the workers run that. */
  readonly browserBundle?: object
  /** Lets time pass until the promise settles. */
  settle<T>(promise: Promise<T>): Promise<T>
  close(): Promise<void>
}

export interface WorldOptions {
  readonly canStall?: boolean
  /** Simulated nodes then have no storage, and must not be restarted. */
  readonly isVolatile?: boolean
  readonly encryption?: EncryptionOptions
}

export interface OpenWorld {
  (seed: number, beginsApart: boolean, options?: WorldOptions): Promise<World>
  /** The world that this one varies. */
  readonly base?: OpenWorld
}

export const pause = ({ timers }: Env, ms: number) =>
  new Promise<void>((resolve) => timers.after(ms, resolve))

/** Returns for how long a request is held back. Its run is then some steps or generations on. */
export function stragglingMs({ random }: Env): number {
  return 100 + random.int(random.pick([500, 1_500, 1_500, 5_000]) as number)
}

/** A queue from before a restart is not merged by itself, so this acts as its operator. */
function keepMerging({ timers }: Env, nodeAt: World['node']): Cancel {
  return timers.every(2_000, () => {
    // The next round repeats a request that has failed.
    for (const node of [0, 1].map(nodeAt))
      for (const { name } of node?.diagnosis().set_aside_queues ?? [])
        node?.call('queue_merge', name).catch(() => {})
  })
}

export const simulated: OpenWorld = async (seed, isApart, options) => {
  const fabric = await createTestFabric({
    // The third host lends its clock to the test.
    nodes: 3,
    seed,
    start: false,
    encryption: options?.encryption,
    disks: true,
    settings: (index) => ({
      ...(index === 2 && { peers: [] }),
      ...(index < 2 && !options?.isVolatile && { persistenceConfig: { mode: 'memory' } }),
    }),
  })
  if (isApart) fabric.partition([0], [1])
  for (const index of [0, 1, 2]) {
    await fabric.start(index)
    fabric.machine(index).onStorage = () => {
      if (fabric.state(index) === 'down') throw new Error('the process has ended')
    }
  }
  const env = fabric.env(2)
  const nodeAt = (index: number) => (fabric.state(index) === 'up' ? fabric.node(index) : undefined)
  return {
    env,
    isReal: false,
    isApart,
    node: nodeAt,
    async restart(index) {
      fabric.crash(index)
      await pause(env, 500)
      await fabric.starting(index)
    },
    freeze(index, ms) {
      fabric.stall(index, ms)
      return pause(env, ms)
    },
    async meet() {
      fabric.heal()
      if (isApart) keepMerging(env, nodeAt)
      // Dialling backs off, so the nodes may need a while to meet.
      while ([0, 1].some((index) => fabric.node(index).listPeers().length === 0))
        await pause(env, 100)
    },
    settle: (promise) => fabric.settle(promise, 3_600_000),
    close: async () => fabric.close(),
  }
}

export const inSqlite: OpenWorld = (_, isApart, options) => {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-programs-'))
  const storageOf = (index: number): SettingsInput => ({
    persistenceConfig: {
      mode: 'sqlite',
      dataDir: join(folder, `${index}`),
      sqliteSynchronous: 'OFF',
    },
  })
  return realWorld(storageOf, isApart, () => rmSync(folder, { recursive: true }), options)
}

let clusters = 0

export function inPostgres(postgresUrl: string): OpenWorld {
  return async (_, __, options) => {
    const clusterId = `programs-${++clusters}`
    const proxy = options?.canStall ? await StallingProxy.start(postgresUrl) : undefined
    const storage: SettingsInput = {
      clusterId,
      enableDefaultQueue: true,
      persistenceConfig: { mode: 'postgres', postgresUrl: proxy?.url ?? postgresUrl },
    }
    const world = await realWorld(
      () => storage,
      false,
      () => proxy?.close(),
      options,
    )
    const { env } = world
    const delayMs = () => (env.random.next() < 0.3 ? stragglingMs(env) : undefined)
    return { ...world, stall: (statements) => proxy?.stall(statements, delayMs) }
  }
}

async function realWorld(
  storageOf: (index: number) => SettingsInput,
  isApart: boolean,
  cleanUp: () => void,
  { encryption }: WorldOptions = {},
): Promise<World> {
  const ports = await freePorts(2)
  const urls = ports.map((port) => `ws://127.0.0.1:${port}`)
  const quiet = { host: '127.0.0.1', monitoringEnabled: false, logLevel: 'CRITICAL' } as const
  const nodes: (Node | undefined)[] = []
  let peers = isApart ? [] : urls
  async function start(index: number, settings: SettingsInput): Promise<void> {
    const node = await createNode(
      { ...quiet, name: `n${index}`, peers, ...settings },
      { encryption },
    )
    await node.start()
    nodes[index] = node
  }
  const startStored = (index: number) => start(index, { port: ports[index], ...storageOf(index) })
  for (const index of [0, 1]) await startStored(index)
  const env = createRealEnv({ log: silentLog })
  let stopMerging: Cancel | undefined
  return {
    env,
    isReal: true,
    isApart,
    node: (index) => nodes[index],
    async restart(index) {
      const node = nodes[index]
      nodes[index] = undefined
      await node?.stop()
      await startStored(index)
    },
    async meet() {
      peers = urls
      if (!isApart) return
      stopMerging ??= keepMerging(env, (index) => nodes[index])
      await start(2, { port: 0 })
    },
    settle: (promise) => promise,
    async close() {
      stopMerging?.()
      await Promise.all(nodes.splice(0).map((node) => node?.stop()))
      cleanUp()
    },
  }
}
