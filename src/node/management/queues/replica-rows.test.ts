import { expect, it } from 'vitest'
import type { OwnQueue } from './queue-statistics.ts'
import { mergedRow } from './replica-rows.ts'

it('judges a shared queue by the rates of all its nodes together', () => {
  const counts = { waiting: 100, waiting_max: 1_000, delayed: 0, in_flight: 1, consumers: 1 }
  const rowOf = (node: string, sent_per_second: number, acknowledged_per_second: number) =>
    ({
      ...counts,
      nodes: [node],
      verdict: 'growing',
      sent_per_second,
      acknowledged_per_second,
    }) as unknown as OwnQueue
  expect(mergedRow([rowOf('a', 6, 4), rowOf('b', 0, 4)], 0)).toMatchObject({
    waiting: 100,
    consumers: 2,
    sent_per_second: 6,
    acknowledged_per_second: 8,
    summary: 'empty in 50 s',
  })
})
