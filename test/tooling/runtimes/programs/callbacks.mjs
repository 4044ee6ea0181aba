/** Throws in the callbacks of jobs, in a process that survives that, and prints their errors. */
import { access } from 'node:fs'
import { createNode } from 'mpreg'

const WAYS = {
  timer: (run) => setTimeout(run),
  immediate: (run) => setImmediate(run),
  tick: (run) => process.nextTick(run),
  file: (run) => access('.', run),
}

process.on('uncaughtException', () => {})
const node = await createNode({ logLevel: 'CRITICAL' })
await node.start()
await node.declareQueue('jobs', { maxRetries: 0 })
function hang({ payload }) {
  WAYS[payload](() => {
    throw new Error(`from ${payload}`)
  })
  return new Promise(() => {})
}
node.consume('jobs', hang, { concurrency: 4 })
const jobs = await Promise.all(Object.keys(WAYS).map((way) => node.submit('jobs', way)))
for (const job of jobs) console.log(await job.result().catch(String))
await node.stop()
