import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { NodeRow } from '../../../core/wire/index.ts'
import { createEventRing } from '../common/event-ring.ts'
import { followedEvents } from '../common/events.ts'
import { followNodes } from './node-changes.ts'
import { NodeTable, type NodeTableDeps } from './node-table.ts'

const STATES = ['alive', 'suspect', 'failed', 'left']

describe('the events about nodes', () => {
  it.each([1, 2, 3, 4, 5])(
    'keep a copy of the list right, whenever it was read (seed %i)',
    async (seed) => {
      const env = createVirtualEnv({ seed })
      const { clock, random, timers } = env
      const members = ['a', 'b', 'c'].map((name) => ({
        ...{ node_id: `ws://${name}:1`, cluster_id: 'oak' },
        ...{ state: 'alive', last_seen: 0 },
      }))
      const fabric = {
        catalog: { beatAgeMs: () => 0, nodes: () => members },
        membership: { members: () => members },
        peers: { statusOf: () => undefined, views: { ownNode: () => ({}) } },
      }
      // The process is busy, so it runs its timers late, and answers requests in between.
      const lateTimers = {
        ...timers,
        every: (ms: number, run: () => void) => timers.every(3 * ms, run),
      }
      const table = new NodeTable({
        ...{ clock, nodeId: 'ws://me:1', clusterId: 'oak' },
        ...{ own: () => ({}), reportOf: () => undefined, problems: () => [] },
        fabric: fabric as unknown as NodeTableDeps['fabric'],
      })
      const events = followedEvents(env, createEventRing(env))
      followNodes(lateTimers, events, table)

      const statuses = (rows: readonly NodeRow[]) =>
        new Map(rows.map(({ node_id, status }) => [node_id, status]))
      let copy = new Map<string, string>()
      events.observe((event) => {
        if (event.type === 'nodes') copy = new Map([...copy, ...statuses(event.payload.nodes)])
        if (event.type === 'nodes_removed') for (const id of event.payload.node_ids) copy.delete(id)
      })
      const changeOne = () =>
        Object.assign(random.pick(members) as object, { state: random.pick(STATES) })
      for (let round = 0; round < 100; round++) {
        changeOne()
        await env.advance(random.next() * 2_000)
        copy = statuses(table.rows())
        changeOne()
        await env.advance(5_000)
        expect(copy).toEqual(statuses(table.rows()))
      }
    },
  )
})
