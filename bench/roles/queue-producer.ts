/**
 * Sends messages to the queues of an MPREG node, with one call of `client.send` per message. If the
 * client of another checkout has no `send`, it calls `queue_send` instead.
 */
import { producer } from '../queue-load.ts'
import { roleInput, serveRole } from '../role.ts'

export interface QueueClientInput {
  /** The folder of the checkout whose sources are run. */
  readonly checkout: string
  readonly url: string
}

const { checkout, url } = roleInput<QueueClientInput>()
const { connect } = (await import(
  `${checkout}/src/client-node.ts`
)) as typeof import('../../src/client-node.ts')
const client = await connect(url)

async function call(queue: string, message: object): Promise<void> {
  const { error_message: problem, success } = (await client.call(
    'queue_send',
    queue,
    message,
  )) as Readonly<Record<string, unknown>>
  if (success !== true) throw new Error(String(problem))
}

function send(queue: string, message: object, messageId?: string): Promise<unknown> {
  return client.send(queue, message, messageId === undefined ? undefined : { messageId })
}

serveRole(producer('send' in client ? send : call))
