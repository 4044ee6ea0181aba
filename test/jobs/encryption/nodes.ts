import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, vi } from 'vitest'
import {
  createNode,
  type EncryptionOptions,
  type Node,
  type SettingsInput,
} from '../../../src/index.ts'

export const eventually = (check: () => unknown) => vi.waitFor(check, { timeout: 30_000 })

/** Returns a function that starts nodes on one storage, and the lines that they log. */
export function nodesOn(storage: SettingsInput) {
  const lines: string[] = []
  const quiet = { host: '127.0.0.1', port: 0, monitoringEnabled: false, enableDefaultQueue: true }
  async function start(encryption?: EncryptionOptions): Promise<Node> {
    const logSink = (record: unknown) => void lines.push(JSON.stringify(record))
    const node = await createNode({ ...quiet, ...storage }, { encryption, logSink })
    onTestFinished(() => node.stop())
    await node.start()
    return node
  }
  const logs = (text: string) => eventually(() => expect(lines.join('\n')).toContain(text))
  return { logs, start }
}

export function inSqlite(): SettingsInput {
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-encrypted-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true }))
  return { name: 'node', persistenceConfig: { mode: 'sqlite', dataDir } }
}

export function serve(node: Pick<Node, 'workflow'>, seen: unknown[] = []) {
  return node.workflow('ask', async (run, input) => {
    seen.push(input)
    return [await run.step('first', () => input), await run.waitFor('go')]
  })
}

export async function startWaiting(node: Node, id: string): Promise<void> {
  const run = await node.workflows.start('ask', `input ${id}`, { id })
  await eventually(async () => expect((await run.status()).state).toBe('suspended'))
}
