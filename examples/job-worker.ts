/**
 * A worker whose jobs have results, report their progress, and can be cancelled. Node, worker and
 * sender share this process; they could be three.
 *
 *     node examples/job-worker.ts
 *
 * In a project with the package, import from 'mpreg' and 'mpreg/client'.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { connect, JobCancelledError } from '../src/client-node.ts'
import { createNode } from '../src/index.ts'

interface Office {
  queues: { reports(report: { title: string; pages: number }): { file: string } }
}

const node = await createNode<Office>({ enableDefaultQueue: true, logLevel: 'ERROR' })
await node.start()
node.queues.create('reports', { maxRetries: 2 })

const worker = await connect<Office>(node.url)
const consumer = worker.consume(
  'reports',
  async (message) => {
    const { pages, title } = message.payload
    for (let page = 1; page <= pages; page++) {
      // Stands for the work. The signal ends it when the job is cancelled.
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

// Waits for running handlers: without the signal, that would take hours.
await consumer.stop()
await Promise.all([sender.close(), worker.close()])
await node.stop()
