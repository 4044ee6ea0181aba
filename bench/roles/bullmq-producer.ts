/** Sends messages to BullMQ, with one call of `add` per message. */
import { Queue } from 'bullmq'
import { producer } from '../queue-load.ts'
import { roleInput, serveRole } from '../role.ts'

const connection = { host: '127.0.0.1', port: roleInput<{ readonly port: number }>().port }
const queues = new Map<string, Queue>()

function queueNamed(name: string): Queue {
  const known =
    queues.get(name) ??
    new Queue(name, { connection, defaultJobOptions: { removeOnComplete: true } })
  queues.set(name, known)
  return known
}

serveRole(producer((queue, message) => queueNamed(queue).add('message', message)))
