import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { withDatabase } from '../../../src/core/storage/sqlite/database.ts'
import { createNode, type SettingsInput } from '../../../src/index.ts'
import { GroupCommit } from '../../../src/node/storage/sqlite/group-commit.ts'
import { verifyDatabase } from '../../../src/node/storage/sqlite/maintenance.ts'
import { hasMarker, MARKER } from '../../node/storage/scrub-model.ts'
import { stateOf } from './promises.ts'

function setUp({ sqliteWal = true } = {}): { path: string; settings: SettingsInput } {
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-erasure-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true }))
  const path = join(dataDir, 'mpreg.sqlite')
  const settings: SettingsInput = {
    host: '127.0.0.1',
    port: 0,
    logLevel: 'CRITICAL',
    monitoringEnabled: false,
    persistenceConfig: { mode: 'sqlite', dataDir, sqliteWal },
  }
  return { path, settings }
}

it('finds the work whose tags are not indexed, without reading all of it in one call', async () => {
  const { path, settings } = setUp()
  const tags = { customer: 'c-17' }
  const earlier = await createNode(settings)
  await earlier.start()
  await earlier.declareQueue('mails')
  const add = () => [earlier.send('mails', MARKER, { tags }), earlier.submit('mails', 0, { tags })]
  await Promise.all(Array.from({ length: 50 }, add).flat())
  await earlier.stop()
  withDatabase(path, (db) =>
    db.exec("DELETE FROM message_tag; DELETE FROM job_part WHERE name LIKE 'tag/%'"),
  )

  const { ask } = GroupCommit.prototype
  const steps: unknown[] = []
  using _ = vi.spyOn(GroupCommit.prototype, 'ask').mockImplementation(function (
    this: GroupCommit,
    asked,
  ) {
    if (asked[1] !== 'indexTags') return ask.call(this, asked)
    steps.push(asked[2])
    // Without any time, a step visits one range on every machine.
    return ask.call(this, ['queues', 'indexTags', asked[2], 0])
  })
  const node = await createNode(settings)
  await node.start()
  onTestFinished(() => node.stop())
  expect(await node.erase({ tags })).toMatchObject({ jobs: 50, messages: 50 })
  expect(hasMarker(path)).toBe(false)
  for (const table of ['jobs', 'messages'])
    expect(steps.filter((one) => one === table).length).toBeGreaterThan(5)
})

it.each([{ sqliteWal: true }, { sqliteWal: false }])(
  'keeps the runs that start during an erasure, and cleans the file after a kill, with %j',
  async (config) => {
    const { path, settings } = setUp(config)
    const script = join(import.meta.dirname, 'killed-eraser.ts')
    const child = spawn(process.execPath, [script, JSON.stringify(settings)], { stdio: 'inherit' })
    onTestFinished(() => void child.kill())
    expect(await once(child, 'exit')).toEqual([null, 'SIGKILL'])
    expect(hasMarker(path)).toBe(true)

    const node = await createNode(settings)
    await node.start()
    onTestFinished(() => node.stop())
    expect(existsSync(`${path}-shm`)).toBe(config.sqliteWal)
    await node.erase({ tags: { customer: 'c-17' } })
    expect(hasMarker(path)).toBe(false)
    expect(verifyDatabase(path)).toEqual([])
    for (const id of ['order-1', 'order-2', 'order-3'])
      expect(await stateOf(node.workflows.get('order', id))).toBe('waiting')
  },
)
