/** A Raft group with locks cannot have a Python member. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { createNode } from '../../../src/index.ts'
import { waitUntil } from '../../../src/testing.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'
import { PythonRaftNode } from '../../support/python-raft-node.ts'

it('a group with locks refuses a Python member, and names it in the error', async () => {
  const [own = '', python = ''] = (await freePorts(2)).map((port) => `ws://127.0.0.1:${port}`)
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-locks-'))
  const lines: string[] = []
  const other = new PythonRaftNode({ url: python, members: [own, python], electionMs: 60_000 })
  const node = await createNode(
    {
      ...{
        port: Number(new URL(own).port),
        clusterId: 'p2p',
        logLevel: 'ERROR',
        monitoringEnabled: false,
      },
      ...{ coordinationMembers: [own, python], persistenceConfig: { mode: 'sqlite', dataDir } },
    },
    { logSink: (line) => lines.push(`${line}`) },
  )
  onTestFinished(async () => {
    await node.stop()
    await other.stop()
    rmSync(dataDir, { recursive: true })
  })
  await other.start()
  await node.start()
  const status = () => node.call('raft_status') as Promise<{ readonly waits_because?: string }>
  const why = await waitUntil('the reason', async () => {
    const { waits_because: because } = await status()
    return because?.includes('Python') && because
  })
  expect(why).toContain(`${python} is a node of the Python implementation`)
  expect(lines.join('\n')).toContain(
    `no coordination group: ${python} is a node of the Python implementation`,
  )
})
