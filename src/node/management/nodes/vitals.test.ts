import { expect, it } from 'vitest'
import type { NodeRow } from '../../../core/wire/index.ts'
import { together } from './vitals.ts'

const replica = (node_id: string, messages_waiting: number, observed_at: number) =>
  ({ node_id, cluster_id: 'shop', shares_queues: true, messages_waiting, observed_at }) as NodeRow

it('a replica counts shared messages itself, also when a report has arrived in the same second', () => {
  const rows = [replica('a', 8, 100), replica('b', 0, 100)]
  expect(together(rows, 'a').messages_waiting).toBe(8)
})

it('a node of another cluster counts shared messages by the latest report', () => {
  const rows = [replica('a', 8, 101), replica('b', 0, 100)]
  expect(together(rows, 'c').messages_waiting).toBe(8)
})
