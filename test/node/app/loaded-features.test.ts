/** A program loads the running code of a feature only if it uses the feature. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { enginesIn, loadedFiles, runningCode, runningCodeIn } from './loaded-features.ts'

describe('a node that only runs jobs', () => {
  it('loads no running code of the cache, Raft, federation or the extras', async () => {
    expect(await runningCode({})).toEqual([])
  })

  it('loads none with SQLite either, and nothing of the engine for PostgreSQL', async () => {
    const dataDir = await mkdtemp(path.join(tmpdir(), 'mpreg-loaded-'))
    onTestFinished(() => rm(dataDir, { recursive: true, force: true }))
    const files = await loadedFiles({ persistenceConfig: { mode: 'sqlite', dataDir } })
    expect(runningCodeIn(files)).toEqual([])
    expect(enginesIn(files)).toEqual(['jobs/server/engines/local'])
  })

  it('loads none when another node of its cluster links to it', async () => {
    const use = `
const other = await createNode({ ...settings, peers: [node.url] }, { env })
other.register('ping', () => 'pong')
await other.start()
while (!(await node.call('ping').catch(() => false))) await new Promise((resolve) => timers.after(20, resolve))
await new Promise((resolve) => timers.after(700, resolve))
await other.stop()`
    expect(await runningCode({}, use)).toEqual([])
  })

  it('loads each further feature when it uses it', async () => {
    const use = `
node.explainRoute('bergen')
node.services.register({ name: 'feed', port: 1, check: false })
await node.call('list_peers')`
    expect(await runningCode({ enableLedger: true }, use)).toEqual(
      expect.arrayContaining([
        'extras/ledger/node/running-ledger.ts',
        'federation/discovery/running-discovery.ts',
        'federation/dns/running-dns.ts',
        'federation/routing/planner/planner.ts',
      ]),
    )
  })
})
