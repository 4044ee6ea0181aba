/**
 * Upgrades a cluster from the last release, and then once more, while applications call its
 * functions and use a queue that survives restarts.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, it, vi } from 'vitest'
import { connect } from '../../src/client-node.ts'
import type { SettingsInput } from '../../src/node/app/index.ts'
import { createPostgresServer, isPostgresNeeded } from '../node/storage/postgres-server.ts'
import { buildRelease, LAST_RELEASE } from './releases.ts'
import { type Name, PRESENT, startLoad, startTrio } from './rolling-upgrade.ts'

const NAMES: readonly Name[] = ['oak', 'elm', 'ash']
const ends: (() => unknown)[] = []

afterEach(async () => {
  for (const end of ends.splice(0).reverse()) await end()
})

/** @param storageOf Returns where a node of this release keeps its queues. */
async function upgradeTwice(storageOf: (name: Name) => SettingsInput['persistenceConfig']) {
  const settingsOf = (name: Name): SettingsInput => ({
    enableDefaultQueue: true,
    drainSeconds: 30,
    persistenceConfig: storageOf(name),
  })
  const last = buildRelease(LAST_RELEASE).module('index.js')
  const trio = await startTrio(() => last)
  ends.push(() => trio.end())
  const load = await startLoad(trio.urls)
  // The last release keeps queues in memory, so the queue is created on the first upgraded node.
  await trio.replace('oak', PRESENT, settingsOf('oak'))
  const operator = await connect(trio.urls[0] as string)
  await operator.call('queue_create', 'orders')
  await operator.close()
  for (const name of ['elm', 'ash'] as const) await trio.replace(name, PRESENT, settingsOf(name))
  for (const url of trio.urls) {
    const client = await connect(url)
    await vi.waitFor(() => client.call('queue_info', 'orders'), { timeout: 60_000, interval: 100 })
    await client.close()
  }
  load.sendTo('orders')
  for (const name of NAMES) await trio.replace(name, PRESENT, settingsOf(name))
  await load.end()
  return load
}

it('an upgrade loses no message that a queue on disk has accepted, and no call fails', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-upgrade-'))
  ends.push(() => rmSync(folder, { recursive: true }))
  const load = await upgradeTwice((name) => ({ mode: 'sqlite', dataDir: join(folder, name) }))
  expect(load.failures).toEqual([])
  expect(load.sent).toBeGreaterThan(100)
})

it.runIf(isPostgresNeeded)(
  'an upgrade loses no message of a shared queue, and no call or send fails',
  async () => {
    const server = await createPostgresServer()
    ends.push(() => server.dispose())
    await server.start()
    const load = await upgradeTwice(() => ({ mode: 'postgres', postgresUrl: server.url }))
    expect([load.failures, load.refusals]).toEqual([[], []])
    expect(load.sent).toBeGreaterThan(100)
  },
)
