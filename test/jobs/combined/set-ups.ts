/** The places where the application runs. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createRealEnv, type Env, silentLog } from '../../../src/core/base/index.ts'
import { createNode, type EncryptionOptions, type SettingsInput } from '../../../src/index.ts'
import { connect, type UntypedDatabaseWorker } from '../../../src/postgres.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'

const LOG = process.env.COMBINED_LOG !== undefined

/** What nodes and workers have in common. */
export type Host = Pick<
  UntypedDatabaseWorker,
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
  readonly group: number
  readonly encryption: EncryptionOptions | undefined
}

export type SetUp = (options: SiteOptions) => Promise<Site>

/** Of five groups in virtual time, one has two nodes, and one has no storage. */
export const inMemory: SetUp = async ({ encryption, group }) => {
  const [processes, isDurable] = [group % 5 === 2 ? 2 : 1, group % 5 !== 4]
  const storage = isDurable && { persistenceConfig: { mode: 'memory' as const } }
  const fabric = await createTestFabric({
    // The last host lends its clock to the test.
    nodes: processes + 1,
    seed: group,
    start: false,
    encryption,
    disks: true,
    log: (line) => LOG && console.log(line),
    settings: (at) => ({
      monitoringEnabled: false,
      ...(at === processes ? { peers: [] } : storage),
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

const onWorkers: SetUp = ({ encryption }) =>
  withDatabase((databaseUrl) => async (_, deploy) => {
    const host = await connect({ databaseUrl, encryption })
    await deploy(host)
    const working = host.work()
    return { host, stop: async () => void (await Promise.all([host.close(), working])) }
  })

export const REAL_SET_UPS: readonly (readonly [string, SetUp])[] = Object.entries({
  SQLite: onSqlite,
  ...(isPostgresNeeded && { PostgreSQL: onPostgres, workers: onWorkers }),
})

function nodesOf({ encryption }: SiteOptions, storage: SettingsInput): Site['start'] {
  const quiet = {
    host: '127.0.0.1',
    port: 0,
    monitoringEnabled: false,
    logLevel: LOG ? 'WARNING' : 'CRITICAL',
  } as const
  return async (at, deploy) => {
    const settings = { ...quiet, ...storage, name: `n${at}` }
    const node = await createNode(settings, { encryption })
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
