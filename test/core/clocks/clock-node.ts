/**
 * Runs a node in its own process, with a skewed wall clock. The parent process sends the skew in
 * seconds. Measured durations are not affected.
 */
import type { SettingsInput } from '../../../src/index.ts'

const [settings, seconds] = process.argv.slice(2) as [string, string]
let shiftMs = Number(seconds) * 1000
const rightNow = Date.now
Date.now = () => rightNow() + shiftMs
process.on('message', (given: number) => {
  shiftMs = given * 1000
  process.send?.('set')
})

const { createNode } = await import('../../../src/index.ts')
const node = await createNode(JSON.parse(settings) as SettingsInput)
await node.start()
const stop = () => void node.stop().then(() => process.exit())
process.once('SIGTERM', stop)
process.once('disconnect', stop)
process.send?.('started')
