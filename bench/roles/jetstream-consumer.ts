/**
 * Consumes messages from JetStream, using a file-backed work queue and a durable consumer that
 * acknowledges each message. `consume` runs with its defaults, so it prefetches 100 messages.
 */
import {
  AckPolicy,
  jetstream,
  jetstreamManager,
  RetentionPolicy,
  StorageType,
} from '@nats-io/jetstream'
import { connect } from '@nats-io/transport-node'
import { consumers } from '../queue-load.ts'
import { roleInput, serveRole } from '../role.ts'

const CONSUMER = 'worker'

const connection = await connect({ servers: roleInput<{ readonly url: string }>().url })
const manager = await jetstreamManager(connection)
serveRole(
  consumers(async (queue) => {
    await manager.streams.add({
      name: queue,
      subjects: [queue],
      storage: StorageType.File,
      retention: RetentionPolicy.Workqueue,
    })
    await manager.consumers.add(queue, { durable_name: CONSUMER, ack_policy: AckPolicy.Explicit })
    const consumer = await jetstream(connection).consumers.get(queue, CONSUMER)
    const handling = { handled: 0, open: 0 }
    await consumer.consume({
      callback(message) {
        message.json()
        message.ack()
        handling.handled++
      },
    })
    return handling
  }),
)
