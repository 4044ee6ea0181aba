/**
 * A node with the settings that a benchmark provides, and with functions that return their
 * argument.
 */
import type { SettingsInput } from '../../src/index.ts'
import { createBenchNode } from '../node.ts'
import { roleInput, serveRole } from '../role.ts'

export interface SettingsNodeInput {
  readonly settings: SettingsInput
  readonly functions: readonly string[]
}

const { functions, settings } = roleInput<SettingsNodeInput>()
const node = await createBenchNode(settings)
for (const name of functions) node.register(name, (value: unknown) => value)
await node.start()

const operations = {
  url: () => node.url,
  /** Returns the processor time that the serving thread has used so far. */
  cpuMs() {
    const { system, user } = process.threadCpuUsage()
    return (system + user) / 1000
  },
  spansExported: () => node.snapshot().tracing?.spans_exported ?? 0,
  spansLost: () => node.snapshot().tracing?.spans_lost ?? 0,
}
export type SettingsNode = typeof operations
serveRole(operations)
