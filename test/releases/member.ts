/**
 * The program of docs/production.md on a release of our choice: a node with a function, which ends
 * on SIGTERM. It reports when it knows its peers.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type * as Package from '../../src/index.ts'

const [entry = '', settings = '{}', peers] = process.argv.slice(2)
const { createNode } = (await import(entry)) as typeof Package
const node = await createNode(JSON.parse(settings) as Package.SettingsInput)
node.register('price', (item: string) => item.length * 25)
await node.start()
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => node.stop())
process.once('disconnect', () => process.exit(0))
while (node.listPeers().length < Number(peers)) await sleep(20)
process.send?.('ready')
// The node alone keeps the process running.
process.channel?.unref()
