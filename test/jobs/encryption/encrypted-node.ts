import { onTestFinished } from 'vitest'
import type * as Mpreg from '../../../src/index.ts'

const QUIET = {
  host: '127.0.0.1',
  port: 0,
  logLevel: 'CRITICAL',
  monitoringEnabled: false,
} as const

/** Starts a node of any release with keys, until the end of the test. */
export async function startWithKeys(
  release: typeof Mpreg,
  settings: Mpreg.SettingsInput,
  encryption: Mpreg.EncryptionOptions,
) {
  const node = await release.createNode({ ...QUIET, ...settings }, { encryption })
  onTestFinished(() => node.stop())
  await node.start()
  return node
}
