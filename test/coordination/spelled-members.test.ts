/**
 * Tests nodes whose URLs are not written in the normal form that identifies the members of groups.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { createNode, type Node, type RaftGroup } from '../../src/index.ts'
import { freePorts } from '../../src/tools/testing/free-ports.ts'
import { PATIENT_TIMES } from './program-nodes.ts'

it('members of both groups reach one another at localhost', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'mpreg-localhost-'))
  const ports = await freePorts(3)
  const urls = ports.map((port) => `ws://localhost:${port}`)
  const groups: RaftGroup[] = []
  const nodes = await Promise.all(
    ports.map(async (port, index): Promise<Node> => {
      const node = await createNode({
        host: 'localhost',
        port,
        name: `m${index}`,
        logLevel: 'CRITICAL',
        monitoringEnabled: false,
        peers: urls,
        coordinationMembers: urls,
        raftMembers: urls,
        persistenceConfig: { mode: 'sqlite', dataDir: join(directory, `${index}`) },
      })
      const machine = { apply: () => {}, snapshot: () => '', restore() {} }
      groups.push((node.raft as NonNullable<typeof node.raft>).join(machine, PATIENT_TIMES))
      await node.start()
      return node
    }),
  )
  onTestFinished(async () => {
    await Promise.all(nodes.map((node) => node.stop()))
    rmSync(directory, { recursive: true })
  })
  expect(await nodes[0]?.coordination?.set('a', 1)).toBeGreaterThan(0)
  expect(
    await Promise.all(groups.map((group) => group.elected({ timeoutMs: 20_000 }))),
  ).toHaveLength(3)
})
