/** Consumes messages from the queues of an MPREG node with `client.consume`. */
import { consumers } from '../queue-load.ts'
import { roleInput, serveRole } from '../role.ts'
import type { QueueClientInput } from './queue-producer.ts'

const { checkout, url } = roleInput<QueueClientInput>()
const { connect } = (await import(
  `${checkout}/src/client-node.ts`
)) as typeof import('../../src/client-node.ts')
const client = await connect(url)
serveRole(
  consumers((queue, concurrency) => {
    let handled = 0
    const consumer = client.consume(queue, () => void handled++, { concurrency })
    return {
      get handled() {
        return handled
      },
      get open() {
        return consumer.running
      },
    }
  }),
)
