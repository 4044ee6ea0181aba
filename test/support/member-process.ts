/**
 * Runs the program from docs/deploy/production.md: a node with one function that stops on SIGTERM.
 * It notifies its parent once it knows its peers.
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
// Only the node should keep the process running.
process.channel?.unref()
