/** A simulated fabric for tests of workflows. */
import { onTestFinished } from 'vitest'
import type { SettingsInput } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'

export const STORED: SettingsInput = {
  persistenceConfig: { mode: 'memory' },
  monitoringEnabled: false,
}

export async function setUp(
  settings: SettingsInput | ((index: number) => SettingsInput) = {},
  nodes = 1,
  monitored = false,
) {
  // Only a monitored fabric has simulated disks.
  const hasDisks =
    monitored || ('persistenceConfig' in settings && settings.persistenceConfig !== undefined)
  const fabric = await createTestFabric({ nodes, seed: 1, settings, monitored: hasDisks })
  onTestFinished(() => fabric.close())
  await fabric.until(() => fabric.converged(), 60_000)
  const start = (name: string, input: unknown = null, index = 0) =>
    fabric.settle(fabric.node(index).workflows.start(name, input))
  const pause = (ms: number, index = 0) =>
    new Promise<void>((resolve) => fabric.env(index).timers.after(ms, resolve))
  const warnings = (index = 0) => fabric.records(index).map(({ message }) => message)
  return { fabric, node: fabric.node(0), start, pause, warnings }
}
