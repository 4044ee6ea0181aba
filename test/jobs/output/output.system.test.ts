import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import type { Node } from '../../../src/index.ts'
import { sql } from '../../node/restores/servers.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'
import { sampleTests } from '../../support/sampled.ts'
import { startPair, stopAll } from '../queue/job-nodes.ts'
import { startQueueNode } from '../queue/start-queue-node.ts'
import { inPostgres, inSqlite } from '../workflows/generated/worlds.ts'
import { all } from './events.ts'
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
  describe('as in memory', () => {
    sampleTests()
    outputPromises(() => nodes)
  })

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
  describe('as in memory', () => {
    sampleTests()
    outputPromises(() => nodes)
  })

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
    let events = 0
    for await (const _event of reader.job(queue, id).output()) {
      events++
      seen.resolve()
    }
    expect(events).toBe(count + 1)
    return id
  }

  it('reaches a reader on another node before it is stored', async () => {
    const id = await converse(nodes[1], 'linked', 100)
    const parts = await sql(server.url, `SELECT FROM mpreg.job_part WHERE job = '${id}'`)
    expect(parts.length).toBeLessThan(100)
  })

  it('repeats an attempt of which a failover has lost a batch', async () => {
    const [ada] = nodes
    await ada.declareQueue('failover', { defaultVisibilityTimeoutSeconds: 3 })
    ada.consume('failover', async ({ attempt, messageId, output }) => {
      await output.write('a')
      const lose = `DELETE FROM mpreg.job_part WHERE job = '${messageId}' AND name ~ 'chunks' RETURNING 1`
      if (attempt === 1) await vi.waitUntil(async () => (await sql(server.url, lose))[0], 20_000)
      await output.write('b')
    })
    const job = await ada.submit('failover', null)
    await job.result()
    expect(await all(job)).toEqual(['a', 'b', '(completed)'])
  })

  it.each([
    ['mark', 'marks/00000001', '{"end":5000001,"bytes":9,"discarded":[1]}'],
    ['batch', 'chunks/000000019995000009+1', '1 "lost"'],
  ])('ignores a %s that was on its way during a restore', async (queue, name, value) => {
    const [ada] = nodes
    await ada.declareQueue(queue)
    const job = await ada.submit(queue, null)
    await ada.queues?.get(queue)?.jobs.addParts([{ id: job.id, name: `stream/${name}`, value }])
    ada.consume(queue, ({ output }) => output.write('a'))
    await job.result()
    expect(await all(job)).toEqual(['a', '(completed)'])
  })

  it('reaches a reader on a node that has no link', async () => {
    const lonely = await start('Cy')
    onTestFinished(() => lonely.stop())
    await converse(lonely, 'unlinked', 2)
  })

  it('is exact through generated faults', () => checkStreams(inPostgres(server.url), 1), 180_000)
})
