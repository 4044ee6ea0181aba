/** Sends messages to BullMQ, with one call of `addBulk` for all that are in flight. */
import { Queue } from 'bullmq'
import { inBulk } from '../bulk.ts'
import { producer } from '../queue-load.ts'
import { roleInput, serveRole } from '../role.ts'

const connection = { host: '127.0.0.1', port: roleInput<{ readonly port: number }>().port }
const senders = new Map<string, (message: object) => Promise<unknown>>()

function senderFor(name: string): (message: object) => Promise<unknown> {
  const known = senders.get(name)
  if (known !== undefined) return known
  const queue = new Queue(name, { connection, defaultJobOptions: { removeOnComplete: true } })
  const send = inBulk<object>(
    (message) => queue.add('message', message),
    (messages) => queue.addBulk(messages.map((data) => ({ name: 'message', data }))),
  )
  senders.set(name, send)
  return send
}

serveRole(producer((queue, message) => senderFor(queue)(message)))
