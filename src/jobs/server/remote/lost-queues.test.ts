import { expect, it } from 'vitest'
import {
  catalogSample,
  deltaSample,
  N1,
  nodeSample,
  queueSample,
} from '../../../../test/support/catalog-entries.ts'
import { LostQueues } from './lost-queues.ts'

it('knows a queue from the moment in which the catalog no longer lists it', async () => {
  const { catalog, env } = catalogSample()
  const lost = new LostQueues(catalog)
  const queue = queueSample('payments', { node_id: N1, advertised_at: 100, ttl_seconds: 10 })
  catalog.applyDelta(deltaSample({ queues: [queue] }), 100, { kind: 'gossip', from: N1 })
  await env.advance(10_000)
  expect(catalog.list('queues')).toHaveLength(1)
  expect(lost.list(env.clock.wall())).toEqual([])
  await env.advance(1)
  expect(catalog.list('queues')).toEqual([])
  // To look changes nothing, whoever follows the catalog.
  let changes = 0
  catalog.observe(() => changes++)
  const found = [{ queue_name: 'payments', node_id: N1 }]
  expect(lost.list(env.clock.wall())).toMatchObject(found)
  expect(changes).toBe(0)
  catalog.prune(env.clock.wall())
  expect(lost.list(env.clock.wall())).toMatchObject(found)
})

it('does not count a queue as lost that was deleted, or whose node is back', () => {
  const { catalog, env } = catalogSample()
  const lost = new LostQueues(catalog)
  const from = { kind: 'gossip', from: N1 } as const
  const queue = queueSample('payments', { node_id: N1, advertised_at: 100 })
  const node = nodeSample(N1, { advertised_at: 100 })
  catalog.applyDelta(deltaSample({ nodes: [node], queues: [queue] }), 100, from)
  catalog.departNode(N1, [], env.clock.wall())
  expect(lost.list(env.clock.wall())).toHaveLength(1)
  const back = { advertised_at: env.clock.wall() + 1 }
  const again = deltaSample({ nodes: [{ ...node, ...back }], queues: [{ ...queue, ...back }] })
  catalog.applyDelta(again, env.clock.wall(), from)
  expect(lost.list(env.clock.wall())).toEqual([])
  const { cluster_id, node_id, queue_name } = queue
  const removed = deltaSample({ queue_removals: [{ cluster_id, node_id, queue_name }] })
  catalog.applyDelta(removed, env.clock.wall() + 2, from)
  expect(lost.list(env.clock.wall())).toEqual([])
})
