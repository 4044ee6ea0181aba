/** An application that embeds a node, and sends to a queue in PostgreSQL, consumes it, or both. */

import { createBenchNode } from '../node.ts'
import { INPUT, QUEUE, RESULT, serveLibrary } from '../postgres-role.ts'
import { noteArrival, QUEUE_OPTIONS } from '../queue-load.ts'

const { inFlight, url, work } = INPUT
const node = await createBenchNode({ databaseUrl: url }, INPUT)
await node.start()
await node.declareQueue(QUEUE, QUEUE_OPTIONS)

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
