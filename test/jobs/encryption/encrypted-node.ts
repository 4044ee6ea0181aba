import { onTestFinished } from 'vitest'
import { createNode, type EncryptionOptions, type SettingsInput } from '../../../src/index.ts'

const QUIET = {
  host: '127.0.0.1',
  port: 0,
  logLevel: 'CRITICAL',
  monitoringEnabled: false,
} as const

/** Starts a node with keys, until the end of the test. */
export async function startWithKeys(settings: SettingsInput, encryption: EncryptionOptions) {
  const node = await createNode({ ...QUIET, ...settings }, { encryption })
  onTestFinished(() => node.stop())
  await node.start()
  return node
}
