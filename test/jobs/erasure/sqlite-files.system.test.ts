import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { createNode, type SettingsInput } from '../../../src/index.ts'
import { verifyDatabase } from '../../../src/node/storage/sqlite/maintenance.ts'
import { hasMarker } from '../../node/storage/scrub-model.ts'
import { stateOf } from './promises.ts'

it('keeps the runs that start during an erasure, and cleans the file after a kill', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-erasure-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true }))
  const path = join(dataDir, 'mpreg.sqlite')
  const settings: SettingsInput = {
    host: '127.0.0.1',
    port: 0,
    defaults: '0.7',
    logLevel: 'CRITICAL',
    monitoringEnabled: false,
    persistenceConfig: { mode: 'sqlite', dataDir },
  }
  const script = join(import.meta.dirname, 'killed-eraser.ts')
  const child = spawn(process.execPath, [script, JSON.stringify(settings)], { stdio: 'inherit' })
  onTestFinished(() => void child.kill())
  expect(await once(child, 'exit')).toEqual([null, 'SIGKILL'])
  expect(hasMarker(path)).toBe(true)

  const node = await createNode(settings)
  await node.start()
  onTestFinished(() => node.stop())
  await node.erase({ tags: { customer: 'c-17' } })
  expect(hasMarker(path)).toBe(false)
  expect(verifyDatabase(path)).toEqual([])
  for (const id of ['order-1', 'order-2', 'order-3'])
    expect(await stateOf(node.workflows.get('order', id))).toBe('waiting')
})
