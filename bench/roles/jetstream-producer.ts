/**
 * Sends messages to JetStream, with one call of `publish` per message. The stream acknowledges each
 * one. The client writes concurrent messages together, and nats-server 2.9 has no bulk call.
 */
import { jetstream } from '@nats-io/jetstream'
import { connect } from '@nats-io/transport-node'
import { producer } from '../queue-load.ts'
import { roleInput, serveRole } from '../role.ts'

const client = jetstream(await connect({ servers: roleInput<{ readonly url: string }>().url }))
serveRole(producer((queue, message) => client.publish(queue, JSON.stringify(message))))
