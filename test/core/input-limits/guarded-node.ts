/**
 * Runs a node in its own process, so that the parent can measure it. On request, it reports its
 * processor time and its memory, or reads a settings file.
 */
import { createNode, type SettingsInput, settingsOfOperator } from '../../../src/node/app/index.ts'

export interface Question {
  readonly id: number
  /**
   * `cpu` returns the processor time in milliseconds, `heap` returns the reachable bytes, and
   * `settings` reads the file at `path`.
   */
  readonly ask: 'cpu' | 'heap' | 'settings'
  readonly path?: string
}

const settings = {
  logLevel: 'CRITICAL',
  listen: ['tcp://127.0.0.1:0'],
  enableDefaultQueue: true,
} satisfies SettingsInput
const node = await createNode({
  ...settings,
  ...(JSON.parse(process.argv[2] ?? '{}') as SettingsInput),
})
node.register('add', (a: number, b: number) => a + b)
await node.start()
process.once('disconnect', () => process.exit(0))
process.on('message', (question: Question) =>
  process.send?.({ id: question.id, value: answer(question) }),
)
process.send?.({ endpoints: node.endpoints, monitoringUrl: node.monitoringUrl })

function answer({ ask, path = '' }: Question): number {
  if (ask === 'cpu') {
    const { system, user } = process.cpuUsage()
    return (system + user) / 1000
  }
  if (ask === 'heap') {
    for (let i = 0; i < 3; i++) globalThis.gc?.()
    const { external, heapUsed } = process.memoryUsage()
    return heapUsed + external
  }
  try {
    settingsOfOperator({ file: path })
    return 1
  } catch {
    return 0
  }
}
