/**
 * Consumes messages from BullMQ with one worker whose concurrency matches the load. The worker
 * fetches the next job with each completion.
 */
import { Worker } from 'bullmq'
import { consumers } from '../queue-load.ts'
import { roleInput, serveRole } from '../role.ts'

const connection = { host: '127.0.0.1', port: roleInput<{ readonly port: number }>().port }
serveRole(
  consumers(async (queue, concurrency) => {
    const handling = { handled: 0, open: 0 }
    const worker = new Worker(queue, async () => undefined, { connection, concurrency })
    worker.on('completed', () => {
      handling.handled++
    })
    worker.on('error', (error) => console.error('BullMQ:', error))
    await worker.waitUntilReady()
    return handling
  }),
)
