import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { QueueEntry } from '../../../core/wire/index.ts'
import { UnavailableQueues } from './unavailable-queues.ts'

function setUp() {
  const env = createVirtualEnv({ seed: 1 })
  const absent = new UnavailableQueues({
    env,
    clusterId: 'c',
    fabric: {
      nodeId: 'ws://here:1',
      nodeProblem: () => undefined,
      catalog: { node: () => undefined, observe: () => () => {}, queues: () => [] },
    },
    storage: () => undefined,
  })
  return { absent, env }
}

it('accepts the report of a node whose queues have not joined the fabric', () => {
  const { absent } = setUp()
  absent.learn({ storage_id: null })
  expect(absent.report()).toEqual({ absent: [], deleted: [] })
  absent.close()
})

it('remembers a queue in memory for ten minutes after its node was lost, and one in storage for longer', async () => {
  const { absent, env } = setUp()
  const entry = (queue_name: string, metadata: QueueEntry['metadata']) =>
    ({ cluster_id: 'c', node_id: 'ws://lost:1', queue_name, metadata }) as QueueEntry
  const gone_ms = env.clock.wall() * 1000
  absent.learn({
    absent: [
      { entry: entry('in memory', {}), gone_ms },
      { entry: entry('in storage', { stored: 'yes' }), gone_ms },
    ],
    deleted: [],
  })
  const reported = () => absent.report().absent.map(({ entry }) => entry.queue_name)
  await env.advance(599_000)
  expect(reported()).toEqual(['in memory', 'in storage'])
  await env.advance(2_000)
  expect(reported()).toEqual(['in storage'])
  absent.close()
})
