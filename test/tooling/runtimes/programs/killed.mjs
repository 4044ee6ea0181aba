/**
 * Starts runs until it is killed, and notes in a file what the node has confirmed. With `FINISH`,
 * it prints the results of all confirmed runs instead.
 */
import { appendFileSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { createNode } from 'mpreg'

const node = await createNode(JSON.parse(process.env.SETTINGS))
const queue = { defaultVisibilityTimeoutSeconds: 3, maxRetries: 100 }
node.workflow(
  'order',
  async (run) => {
    const results = []
    for (const step of ['charge', 'pack', 'ship']) {
      results.push(await run.step(step, () => sleep(20, crypto.randomUUID())))
      appendFileSync('steps.txt', `${run.id} ${results.at(-1)}\n`)
    }
    return results
  },
  { concurrency: 50, queue },
)
await node.start()

if (process.env.FINISH) {
  const results = {}
  for (const id of readFileSync('runs.txt', 'utf8').trim().split('\n'))
    results[id] = await node.workflows.get('order', id).result()
  console.log(JSON.stringify(results))
  await node.stop()
} else {
  process.stdin.resume().on('end', () => process.exit())
  for (;;) {
    const { id } = await node.workflows.start('order', null)
    appendFileSync('runs.txt', `${id}\n`)
    console.log('started')
    await sleep(10)
  }
}
