/**
 * The application that the rolling upgrade deploys, on either release. It stops on SIGTERM, and
 * appends the effects of its work to a file that all its processes share.
 */
import { appendFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type * as Mpreg from '../../src/index.ts'
import { workOn } from './open-workflows.ts'

export interface Deployment {
  /** The URL of the module that `import 'mpreg'` resolves to. */
  readonly entry: string
  readonly settings: Mpreg.SettingsInput
  readonly effectsFile: string
  /** The number of nodes that must be linked before the application is ready. */
  readonly peers: number
  /** Whether it also runs the workflows of open-workflows.ts. */
  readonly hasOpenWork: boolean
}

const { effectsFile, entry, hasOpenWork, peers, settings }: Deployment = JSON.parse(
  process.argv[2] ?? '',
)
const { createNode }: typeof Mpreg = await import(entry)
const record = (effect: string) => appendFileSync(effectsFile, `${effect}\n`)

const node = await createNode(settings)
node.register('price', (item: string) => item.length * 25)
await node.start()
process.once('SIGTERM', () => node.stop())
process.once('disconnect', () => process.exit(1))
while (node.listPeers().length < peers) await sleep(20)

// A queue in SQLite is out of reach while its node restarts, and the workers then try again.
const quiet = { onError() {} }
await node.declareQueue('mails')
node.consume<string>('mails', ({ payload }) => record(`mailed ${payload}`), quiet)

async function order(run: Mpreg.RunContext, { order }: { readonly order: string }) {
  await run.step('reserve', () => record(`reserved ${order}`))
  await run.waitFor('paid')
  await run.step('ship', () => record(`shipped ${order}`))
}
const count = (run: Mpreg.RunContext, batch: readonly { readonly order: string }[]) =>
  run.step('count', () => record(batch.map(({ order }) => `counted ${order}`).join('\n')))
const workers = [
  node.workflow('order', order, {
    ...quiet,
    on: { event: 'placed', key: 'order' },
    receives: { event: 'paid', match: 'user' },
    cancelOn: { event: 'left', match: 'user' },
  }),
  node.workflow('count', count, {
    ...quiet,
    on: { event: 'placed', batch: { max: 7, maxMs: 2_000 } },
  }),
]
await Promise.all(workers.map(({ ready }) => ready))
if (hasOpenWork) await workOn(node, record)
process.send?.('ready')
// Only the node should keep the process running.
process.channel?.unref()
