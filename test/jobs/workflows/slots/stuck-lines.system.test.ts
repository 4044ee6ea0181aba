/** The doctor finds a held slot in each durable storage, also among many other keys. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, vi } from 'vitest'
import type { Node, SettingsInput } from '../../../../src/index.ts'
import { createPostgresServer, isPostgresNeeded } from '../../../node/storage/postgres-server.ts'
import { startMonitored } from '../../../support/monitored-node.ts'

const OTHER_KEYS = 150
const LIMITS = { timeout: 300_000 }

async function started(settings: SettingsInput): Promise<Node> {
  return (await startMonitored({ enableDefaultQueue: true, ...settings })).node
}

async function expectHeldSlot(node: Node): Promise<void> {
  const options = { queue: { maxOpenPerKey: 1 } }
  await node.workflow('publish', (run) => run.waitFor('approved'), options).ready
  const start = (fairKey: string, id?: string) =>
    node.workflows.start('publish', null, { fairKey, id })
  // Each of these keys has one waiting run.
  for (let at = 0; at < 2 * OTHER_KEYS; at++) await start(`user-${at >> 1}`)
  await start('acme', 'forgotten')
  await vi.waitFor(
    async () => {
      await start('acme')
      expect(node.debugProblems()?.find(({ code }) => code === 'slot_held')?.summary).toMatch(
        /key 'acme'.* This work is held up by that run, which has waited .+ for signal 'approved'.$/,
      )
    },
    { timeout: 200_000, interval: 3_000 },
  )
}

it.concurrent('reports a held slot in SQLite', LIMITS, async ({ onTestFinished }) => {
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-held-slot-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true }))
  const node = await started({
    persistenceConfig: { mode: 'sqlite', dataDir, sqliteSynchronous: 'OFF' },
  })
  onTestFinished(() => node.stop())
  await expectHeldSlot(node)
})

it.runIf(isPostgresNeeded).concurrent(
  'reports a held slot in PostgreSQL',
  LIMITS,
  async ({ onTestFinished }) => {
    const server = await createPostgresServer()
    onTestFinished(() => server.dispose())
    await server.start()
    const node = await started({ databaseUrl: server.url })
    onTestFinished(() => node.stop())
    await expectHeldSlot(node)
  },
)
