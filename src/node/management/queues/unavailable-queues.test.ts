import { describe, expect, it } from 'vitest'
import { queueSample } from '../../../../test/support/catalog-entries.ts'
import type { Catalog, CatalogChange } from '../../../cluster/fabric/index.ts'
import type { NodeRow } from '../../../core/wire/index.ts'
import type { OwnQueue } from './queue-statistics.ts'
import { GoneQueues } from './unavailable-queues.ts'

/** Node pay has queues, and is gone. */
function setUp({ queues = ['payments'], messages = 896 } = {}) {
  let change: (change: CatalogChange) => void = () => {}
  let listed = queues.map((name) => queueSample(name, { node_id: 'pay', cluster_id: 'us' }))
  const row = {
    ...{ node_id: 'pay', name: 'us-pay-1', status: 'unavailable', last_seen: 100 },
    messages_waiting: messages,
  } as NodeRow
  const gone = new GoneQueues({
    clock: { wall: () => 200 },
    table: { row: (id) => (id === 'pay' ? row : undefined) },
    catalog: {
      list: () => listed,
      node: () => undefined,
      queues: () => listed,
      observe(observer: typeof change) {
        change = observer
        return () => {}
      },
    } as unknown as Catalog,
  })
  const removed = (source: 'expiry' | 'peer') => {
    const queue_removals = listed.map(({ cluster_id, node_id, queue_name }) => ({
      ...{ cluster_id, node_id, queue_name },
    }))
    listed = []
    change({
      delta: { node_removals: [], queue_removals, queues: [] },
      source: { kind: source },
      now: 150,
    } as unknown as CatalogChange)
  }
  return { gone, removed, rows: () => gone.rows(new Set(['a']), []) }
}

describe('queues of a node that is gone', () => {
  it('stay listed when the catalog forgets the node, with its name and how many messages waited', () => {
    const { removed, rows } = setUp()
    const expected = {
      ...{ name: 'payments', cluster_id: 'us', nodes: ['pay'], status: 'unavailable' },
      ...{ summary: 'its node us-pay-1 is gone', since: 100, waiting: 896 },
    }
    expect(rows()).toMatchObject([expected])
    removed('expiry')
    expect(rows()).toMatchObject([expected])
  })

  it('are no longer there when somebody has deleted them', () => {
    const { removed, rows } = setUp()
    removed('peer')
    expect(rows()).toEqual([])
  })

  it('have the counts that their node reported last, or else one count together', () => {
    const { gone, rows } = setUp({ queues: ['payments', 'refunds'] })
    expect(rows()[0]).toMatchObject({
      summary: 'its node us-pay-1 is gone, with 896 messages in 2 queues',
      waiting: 0,
    })
    const seen = { name: 'payments', cluster_id: 'us', nodes: ['pay'], shared_id: null }
    gone.note([
      { ...seen, waiting: 850, waiting_max: 1_000, dead_letters: 3 } as unknown as OwnQueue,
    ])
    expect(rows()[0]).toMatchObject({
      ...{ summary: 'its node us-pay-1 is gone', waiting: 850, dead_letters: 3 },
    })
  })

  it('are one with those of nodes that share them', () => {
    const { gone } = setUp()
    const shared = { name: 'payments', cluster_id: 'us', nodes: ['a'], shared_id: 'x' }
    expect(gone.rows(new Set(['a']), [shared as unknown as OwnQueue])).toEqual([])
  })
})
