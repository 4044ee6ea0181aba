import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Client } from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import type { Node } from '../../src/index.ts'
import { startPair, stopAll } from '../queue/job-nodes.ts'
import { startQueueNode } from '../queue/start-queue-node.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../storage/postgres-server.ts'
import { inPostgres, inSqlite } from '../workflows/generated/worlds.ts'
import { checkStreams } from './generated-streams.ts'
import { outputPromises } from './promises.ts'

describe('output in SQLite', () => {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-output-'))
  let nodes: [Node, Node]
  beforeAll(async () => {
    nodes = await startPair((name) => ({
      persistenceConfig: { mode: 'sqlite', dataDir: join(folder, name), sqliteSynchronous: 'OFF' },
    }))
  })
  afterAll(async () => {
    await stopAll(nodes)
    rmSync(folder, { recursive: true })
  })
  outputPromises(() => nodes)

  it('is exact through generated faults', () => checkStreams(inSqlite, 1), 180_000)
})

describe.runIf(isPostgresNeeded)('output in PostgreSQL', () => {
  let server: PostgresServer
  let nodes: [Node, Node]
  const start = (name: string, peers: string[] = []) =>
    startQueueNode(name, {
      persistenceConfig: { mode: 'postgres', postgresUrl: server.url },
      peers,
    })
  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
    const ada = await start('Ada')
    nodes = [ada, await start('Bob', [ada.url])]
  })
  afterAll(async () => {
    await stopAll(nodes)
    await server.dispose()
  })
  outputPromises(() => nodes)

  /** The job writes each chunk only when its reader has the previous one. */
  async function converse(reader: Node, queue: string, count: number): Promise<string> {
    const [ada] = nodes
    let seen = Promise.withResolvers<void>()
    await ada.declareQueue(queue)
    await using _ = ada.consume(queue, async ({ output }) => {
      for (let n = 0; n < count; n++) {
        seen = Promise.withResolvers()
        await Promise.all([output.write(n), seen.promise])
      }
    })
    const { id } = await ada.submit(queue, null)
    const events = await Array.fromAsync(reader.job(queue, id).output(), () => seen.resolve())
    expect(events).toHaveLength(count + 1)
    return id
  }

  it('reaches a reader on another node before it is stored', async () => {
    const id = await converse(nodes[1], 'linked', 100)
    const database = new Client({ connectionString: server.url })
    await database.connect()
    onTestFinished(() => database.end())
    const parts = await database.query('SELECT FROM mpreg.job_part WHERE job = $1', [id])
    expect(parts.rows.length).toBeLessThan(100)
  })

  it('reaches a reader on a node that has no link', async () => {
    const lonely = await start('Cy')
    onTestFinished(() => lonely.stop())
    await converse(lonely, 'unlinked', 2)
  })

  it('is exact through generated faults', () => checkStreams(inPostgres(server.url), 1), 180_000)
})
