import type { Stage } from './stage.ts'

export async function showPubsub(stage: Stage): Promise<void> {
  const node = await stage.node({})
  const [subscriber, publisher] = await Promise.all([stage.client(node), stage.client(node)])
  const heard: unknown[] = []
  await subscriber.subscribe('orders.*.created', ({ payload }) => void heard.push(payload))
  await publisher.publish('orders.eu.created', { order: 1 })
  await publisher.publish('orders.eu.paid', { order: 1 })
  await publisher.publish('orders.us.created', { order: 2 })
  await stage.until(
    'both messages heard',
    () => heard.length,
    (count) => count === 2,
  )
  stage.shows('received on orders.*.created', heard, [{ order: 1 }, { order: 2 }])
}
