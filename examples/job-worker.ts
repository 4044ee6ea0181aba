/**
 * A worker whose jobs return results, report their progress, and can be cancelled. The node, the
 * worker and the sender all run in this process, but they could be three separate processes.
 *
 *     node examples/job-worker.ts
 *
 * In your own project, import from 'mpreg' and 'mpreg/client'.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { connect, JobCancelledError } from '../src/client-node.ts'
import { createNode } from '../src/index.ts'

interface Office {
  queues: { reports(report: { title: string; pages: number }): { file: string } }
}

const node = await createNode<Office>({ logLevel: 'ERROR' })
await node.start()
await node.declareQueue('reports', { maxRetries: 2 })

const worker = await connect<Office>(node.url)
const consumer = worker.consume(
  'reports',
  async (message) => {
    const { pages, title } = message.payload
    for (let page = 1; page <= pages; page++) {
      // The sleep simulates real work. The signal aborts it when the job is cancelled.
      await sleep(20, undefined, { signal: message.signal })
      message.reportProgress(`page ${page} of ${pages}`)
    }
    return { file: `${title}.pdf` }
  },
  { concurrency: 4 },
)

const sender = await connect<Office>(node.url)
const short = await sender.submit('reports', { title: 'march', pages: 3 })
for await (const progress of short.progress()) console.log(progress)
console.log('the result is', (await short.result()).file)

const long = await sender.submit('reports', { title: 'all-years', pages: 1_000_000 })
for await (const _ of long.progress()) break
await long.cancel('nobody will read it')
try {
  await long.result()
} catch (error) {
  if (!(error instanceof JobCancelledError)) throw error
  console.log('the long report is', (await long.status()).state)
}

// `stop()` waits for running handlers. If the handler ignored the signal, the long report would
// keep it waiting for hours.
await consumer.stop()
await Promise.all([sender.close(), worker.close()])
await node.stop()
