/**
 * A member without a majority keeps looking for a leader. That must stop with the node, or its
 * timers keep the process alive.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { createNode } from '../../src/index.ts'
import { freePorts } from '../../src/tools/testing/free-ports.ts'

it('the pending requests and lead() calls of a member end when its node stops', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-stopped-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true }))
  const ports = await freePorts(3)
  const node = await createNode({
    port: ports[0],
    logLevel: 'CRITICAL',
    monitoringEnabled: false,
    coordinationMembers: ports.map((port) => `ws://127.0.0.1:${port}`),
    persistenceConfig: { mode: 'sqlite', dataDir },
  })
  await node.start()
  const read = node.coordination?.get('limit').catch((error: unknown) => error)
  const leader = node.coordination?.lead('reports', () => {})

  await node.stop()

  expect(await read).toMatchObject({ code: 'node_stopped' })
  await expect(leader?.ended).resolves.toBeUndefined()
})
