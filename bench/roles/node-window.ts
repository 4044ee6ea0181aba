/** One publisher and its subscribers, each our client on a connection of its own, paced by the deliveries. */
import { connect } from '../../src/client-node.ts'
import { DeliveryWindow } from '../delivery-window.ts'
import type { FanOutOperations } from '../fan-out.ts'
import { roleInput, serveRole } from '../role.ts'
import type { SubscribersInput } from './node-subscribers.ts'

const { url, payload, subscribers } = roleInput<SubscribersInput>()
const publisher = await connect(url)
const load = new DeliveryWindow(subscribers, payload, () => {
  void publisher.publish('bench.orders.created', payload)
})
for (let i = 0; i < subscribers; i++) {
  const client = await connect(url)
  await client.subscribe('bench.*.created', (message) => load.delivered(i, message.payload))
}
serveRole({ deliveries: (input) => load.deliveries(input) } satisfies FanOutOperations)
