import { expect, it } from 'vitest'
import { createNode } from '../../../src/index.ts'

it.each([
  ['production', { databaseUrl: undefined }, 1],
  ['production', { databaseUrl: '' }, 1],
  ['production', {}, 0],
  ['production', { databaseUrl: null }, 0],
  ['production', { databaseUrl: undefined, persistenceConfig: { mode: 'memory' } }, 0],
  ['test', { databaseUrl: undefined }, 0],
] as const)('with NODE_ENV=%s and %o, logs %i warnings', async (NODE_ENV, settings, count) => {
  const lines: string[] = []
  const node = await createNode(
    { port: 0, monitoringEnabled: false, logLevel: 'WARNING', ...settings },
    { environment: { NODE_ENV }, logSink: (line) => void lines.push(line) },
  )
  await node.start()
  await node.stop()
  expect(lines.filter((line) => line.includes('databaseUrl is undefined'))).toHaveLength(count)
})
