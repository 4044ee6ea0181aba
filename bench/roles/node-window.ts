/**
 * One publisher and its subscribers, each an MPREG client with its own connection. The deliveries
 * set the pace of publishing.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '../../src/client-node.ts'
import { DeliveryWindow } from '../delivery-window.ts'
import type { FanOutOperations } from '../fan-out.ts'
import { roleInput, serveRole } from '../role.ts'
import type { SubscribersInput } from './node-subscribers.ts'

export interface WindowInput extends SubscribersInput {
  /** The node to which the subscribers connect. By default, it is the publisher's node. */
  readonly subscriberUrl?: string
}

const { url, subscriberUrl = url, payload, subscribers } = roleInput<WindowInput>()
const publisher = await connect(url)
await untilLinked()
const load = new DeliveryWindow(subscribers, payload, () => {
  void publisher.publish('bench.orders.created', payload)
})
for (let i = 0; i < subscribers; i++) {
  const client = await connect(subscriberUrl)
  await client.subscribe('bench.*.created', (message) => load.delivered(i, message.payload))
}
serveRole({ deliveries: (input) => load.deliveries(input) } satisfies FanOutOperations)

/**
 * Waits until a probe message reaches the subscribers' node. The two nodes may not have found each
 * other yet, and a lost message would stall the window.
 */
async function untilLinked(): Promise<void> {
  const probe = await connect(subscriberUrl)
  await probe.subscribe('bench.probe', () => {})
  while (probe.stats().messagesReceived === 0) {
    await publisher.publish('bench.probe', null)
    await sleep(20)
  }
  await probe.close()
}
