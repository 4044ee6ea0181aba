/** The places where the application runs, with today's sources or the package of a release. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createRealEnv, type Env, silentLog } from '../../../src/core/base/index.ts'
import * as index from '../../../src/index.ts'
import * as postgres from '../../../src/postgres.ts'
import * as testing from '../../../src/testing.ts'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'

export interface Product {
  readonly defaults: '0.7' | '0.8'
  readonly index: typeof index
  readonly postgres: typeof postgres
  readonly testing: typeof testing
}

const LOG = process.env.COMBINED_LOG !== undefined

export const TODAY: Product = { defaults: '0.8', index, postgres, testing }

/** What nodes and workers have in common. */
export type Host = Pick<
  postgres.UntypedDatabaseWorker,
  | 'consume'
  | 'declareQueue'
  | 'erase'
  | 'events'
  | 'job'
  | 'jobs'
  | 'send'
  | 'submit'
  | 'workflow'
  | 'workflows'
>

export interface Started {
  readonly host: Host
  stop(): Promise<void>
}

export interface Site {
  /** The clock and timers of the test. */
  readonly env: Env
  readonly processes: number
  /** Whether the work outlasts a process. */
  readonly isDurable: boolean
  start(at: number, deploy: (host: Host) => Promise<void>): Promise<Started>
  /** Lets time pass until the promise settles. */
  settle<T>(promise: Promise<T>): Promise<T>
  close(): Promise<void>
}

export interface SiteOptions {
  readonly product: Product
  readonly group: number
  readonly encryption: index.EncryptionOptions | undefined
}

export type SetUp = (options: SiteOptions) => Promise<Site>

/** Of five groups in virtual time, one has two nodes, and one has no storage. */
export const inMemory: SetUp = async ({ encryption, group, product }) => {
  const [processes, isDurable] = [group % 5 === 2 ? 2 : 1, group % 5 !== 4]
  const storage = isDurable && { persistenceConfig: { mode: 'memory' as const } }
  const fabric = await product.testing.createTestFabric({
    // The last host lends its clock to the test.
    nodes: processes + 1,
    seed: group,
    start: false,
    encryption,
    // In release 0.7.0, only a monitored fabric has disks.
    ...(product.testing === testing ? { disks: true } : { monitored: true }),
    log: (line) => LOG && console.log(line),
    settings: (at) => ({
      monitoringEnabled: false,
      ...(at === processes ? { peers: [] } : { defaults: product.defaults, ...storage }),
    }),
  })
  await fabric.start(processes)
  return {
    env: fabric.env(processes),
    processes,
    isDurable,
    async start(at, deploy) {
      await fabric.starting(at)
      const host = fabric.node(at) as unknown as Host
      await deploy(host)
      return { host, stop: () => fabric.stopping(at) }
    },
    settle: (promise) => fabric.settle(promise, 3_600_000),
    close: async () => fabric.close(),
  }
}

const onSqlite: SetUp = async (options) => {
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-combined-'))
  const persistenceConfig = { mode: 'sqlite', dataDir, sqliteSynchronous: 'OFF' } as const
  const close = async () => rmSync(dataDir, { recursive: true })
  return inRealTime({ processes: 1, start: nodesOf(options, { persistenceConfig }), close })
}

const onPostgres: SetUp = (options) =>
  withDatabase((databaseUrl) => nodesOf(options, { databaseUrl }))

const onWorkers: SetUp = ({ encryption, product }) =>
  withDatabase((databaseUrl) => async (_, deploy) => {
    const { defaults } = product
    const host = await product.postgres.connect({ databaseUrl, defaults, encryption })
    await deploy(host)
    const working = host.work()
    return { host, stop: async () => void (await Promise.all([host.close(), working])) }
  })

export const REAL_SET_UPS: readonly (readonly [string, SetUp])[] = Object.entries({
  SQLite: onSqlite,
  ...(isPostgresNeeded && { PostgreSQL: onPostgres, workers: onWorkers }),
})

function nodesOf(
  { encryption, product }: SiteOptions,
  storage: index.SettingsInput,
): Site['start'] {
  const quiet = {
    host: '127.0.0.1',
    port: 0,
    monitoringEnabled: false,
    logLevel: LOG ? 'WARNING' : 'CRITICAL',
  } as const
  return async (at, deploy) => {
    const settings = { ...quiet, ...storage, name: `n${at}`, defaults: product.defaults }
    const node = await product.index.createNode(settings, { encryption })
    await node.start()
    const host = node as unknown as Host
    await deploy(host)
    return { host, stop: () => node.stop() }
  }
}

async function withDatabase(starter: (url: string) => Site['start']): Promise<Site> {
  const server = await createPostgresServer()
  await server.start()
  return inRealTime({ processes: 2, start: starter(server.url), close: () => server.dispose() })
}

function inRealTime(own: Pick<Site, 'close' | 'processes' | 'start'>): Site {
  return {
    ...own,
    env: createRealEnv({ log: silentLog }),
    isDurable: true,
    settle: (promise) => promise,
  }
}
