import { expect, it } from 'vitest'
import { Blamer } from './blame.ts'
import { Rollout, type TimedRow } from './rollout.ts'

it.each([
  ['go on', 200, true],
  ['have stopped too', 100, false],
])('judges the missing sends of a subscriber whose deliveries %s', (_, until, hasDropped) => {
  const rowsUntil = (end: number, work: Pick<TimedRow, 'kind' | 'labels' | 'name'>) =>
    Array.from({ length: end / 10 }, (_, step) => ({ ...work, at: 10 * step, cell: { count: 50 } }))
  const mails = { kind: 'message', name: 'mails', operation: 'send' } as const
  const rows = [
    ...rowsUntil(100, { ...mails, labels: { operation: 'send', caller: 'publication:orders' } }),
    ...rowsUntil(until, { kind: 'publication', name: 'orders', labels: { operation: 'deliver' } }),
  ] as TimedRow[]
  const rollout = new Rollout('r2', { from: 0, startedAt: 100, until: 200, rows, changes: [] }, 0)
  expect(new Blamer(rollout, []).hasDropped(mails, undefined, 100)).toBe(hasDropped)
})
