import { expect, it } from 'vitest'
import type { WorkCell, WorkRow } from '../../../core/wire/index.ts'
import { Comparison } from '../accounts/comparison.ts'
import { processUseOf } from './rest.ts'

const PRICE = { kind: 'call', name: 'price' } as const

function useOf(cell: WorkCell) {
  const labels = { node: 'n0' }
  const rows: WorkRow[] = [
    { ...PRICE, labels, cell },
    { kind: 'resource', name: 'cpu', labels, cell: { count: 0, level: 50 } },
  ]
  return processUseOf(new Comparison({ rows, seconds: 10 }, { rows, seconds: 10 }), PRICE)
}

it('knows the processor time of calls that have waited, unless they ran in worker threads', () => {
  const waited = { count: 100, wait: { sum_ms: 30, buckets: [] } }
  expect(useOf(waited)?.processorMs.now).toBe(50)
  expect(useOf({ ...waited, in_threads: 100 })).toBeUndefined()
})
