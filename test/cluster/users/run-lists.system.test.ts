/** What a user's list of runs contains, on each storage and through another node. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import type { AttachOptions, Node, RunQuery } from '../../../src/index.ts'
import { newName, useDatabase } from '../../jobs/database-client/database.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { linked, listRuns, PEER_TOKENS, type Site, startSite } from './users-world.ts'

const HOOK: AttachOptions = { canFollow: (_user, { id }) => id.startsWith('team') }
const tags = { tenant: 'acme' }

async function checkCrowdedList(entry: Site, node: Node): Promise<void> {
  await node.declareQueue('workflow.import')
  const start = (options: object) => node.workflows.start('import', null, options)
  const own = await start({ id: 'a', user: 'bob', tags: { kind: 'csv' } })
  await start({ id: 'a', user: 'bobby', tags })
  await start({ id: 'team-1', tags })
  await Promise.all(Array.from({ length: 560 }, () => start({ tags: { kind: 'csv' } })))
  await (await start({ id: 'team-2' })).cancel()
  const client = await entry.logIn({ id: 'bob', list: ['workflow.*'], tags })
  async function ids(query: RunQuery) {
    const { cursor, runs } = await listRuns(client, { workflow: 'import', ...query })
    expect([cursor, ...runs.flatMap((run) => Object.keys(run.tags))]).toEqual([null])
    return runs.map(({ id }) => id)
  }
  await expect.poll(() => ids({}), { interval: 500 }).toEqual(['team-2', 'team-1', own.id])
  expect(await ids({ limit: 2 })).toEqual(['team-2', 'team-1'])
  expect(await ids({ tags })).toEqual(['team-1'])
  expect(await ids({ tags: { kind: 'csv' } })).toEqual([own.id])
  expect(await ids({ open: true })).toEqual(['team-1', own.id])
  expect(await ids({ state: 'cancelled' })).toEqual(['team-2'])
  expect(await ids({ workflow: 'undeclared' })).toEqual([])
}

it("finds a user's runs behind many of others, in the memory of another node", async () => {
  const { node } = await startSite({}, PEER_TOKENS)
  const entry = await startSite(HOOK, { ...PEER_TOKENS, peers: [node.url] })
  await linked(node, entry.node)
  await checkCrowdedList(entry, node)
})

it('finds them in SQLite', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'run-lists-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true }))
  const site = await startSite(HOOK, { persistenceConfig: { mode: 'sqlite', dataDir } })
  await checkCrowdedList(site, site.node)
})

describe.runIf(isPostgresNeeded)('on PostgreSQL', () => {
  const database = useDatabase()

  it('finds them through another replica', async () => {
    const settings = { host: '127.0.0.1', databaseUrl: database.url, clusterId: newName() }
    const { node } = await startSite({}, settings)
    await checkCrowdedList(await startSite(HOOK, settings), node)
  })
})
