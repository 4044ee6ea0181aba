/** An application that embeds a node, and sends to a queue in PostgreSQL, consumes it, or both. */
import { INPUT, QUEUE, RESULT, serveLibrary } from '../postgres-role.ts'
import { NODE_SETTINGS, noteArrival } from '../queue-load.ts'

/** The peers never delete a finished job, so the node keeps all that a benchmark can make. */
const KEPT_JOBS = 1_000_000

const { checkout, inFlight, url, work } = INPUT
const { createNode } = (await import(
  `${checkout}/src/index.ts`
)) as typeof import('../../src/index.ts')
const node = await createNode({ ...NODE_SETTINGS, databaseUrl: url, jobOutcomesMax: KEPT_JOBS })
await node.start()
await node.queues?.durable.create(QUEUE, { max_size: 10_000_000 })

const SENDS = {
  message: (message: object) => node.send(QUEUE, message),
  job: (message: object) => node.submit(QUEUE, message),
  result: async (message: object) => (await node.submit(QUEUE, message)).result(),
}

await serveLibrary({
  produce: async () => SENDS[work],
  consume() {
    let handled = 0
    function handle(): object {
      noteArrival()
      handled++
      return RESULT
    }
    const consumer = node.consume(QUEUE, handle, { concurrency: inFlight })
    return {
      get handled() {
        return handled
      },
      get open() {
        return consumer.running
      },
    }
  },
})
