import { describe, expect, it } from 'vitest'
import type { NodeRow } from '../../../core/wire/index.ts'
import { createNodeColumns } from './node-columns.ts'

const row = (id: string, calls: number): NodeRow => ({
  ...{
    node_id: id,
    name: id,
    cluster_id: 'a',
    region: null,
    version: '1',
    status: 'healthy',
    reason: '',
    problem_id: null,
  },
  ...{
    last_seen: 1,
    observed_at: 1,
    started_at: 1,
    calls_per_second: calls,
    failed_percent: null,
    p95_ms: null,
  },
  ...{ loop_delay_ms: 0, cpu_percent: 1, memory_bytes: 1, messages_waiting: null },
})

describe('the list of nodes as columns', () => {
  it('matches the rows, regardless of what was encoded before', () => {
    const write = createNodeColumns()
    const lists = [[], [row('a', 1), row('b"', 2)], [row('a', 1), row('b"', 3)], [row('c', 3)], []]
    for (const rows of lists) {
      const { calls_per_second, node_id, region } = JSON.parse(write(rows).toString())
      expect(node_id).toEqual(rows.map((one) => one.node_id))
      expect(calls_per_second).toEqual(rows.map((one) => one.calls_per_second))
      expect(region).toEqual(rows.map(() => null))
    }
  })

  it('is encoded once for all requests while nothing changes', () => {
    const write = createNodeColumns()
    const rows = [row('a', 1)]
    expect(write(rows)).toBe(write(rows))
  })
})
