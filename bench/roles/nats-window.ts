/**
 * The NATS equivalent of node-window.ts. Subscribers use callbacks, which are cheaper in the NATS
 * client than iterators.
 */
import { connect } from '@nats-io/transport-node'
import { DeliveryWindow } from '../delivery-window.ts'
import type { FanOutOperations } from '../fan-out.ts'
import { roleInput, serveRole } from '../role.ts'
import type { SubscribersInput } from './node-subscribers.ts'

const { url, payload, subscribers } = roleInput<SubscribersInput>()
const publisher = await connect({ servers: url })
const load = new DeliveryWindow(subscribers, payload, () =>
  publisher.publish('bench.orders.created', payload),
)
for (let i = 0; i < subscribers; i++) {
  const connection = await connect({ servers: url })
  connection.subscribe('bench.*.created', {
    callback: (_error, message) => load.delivered(i, message.string()),
  })
  await connection.flush()
}
serveRole({ deliveries: (input) => load.deliveries(input) } satisfies FanOutOperations)
