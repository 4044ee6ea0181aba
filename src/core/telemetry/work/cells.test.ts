import { expect, it } from 'vitest'
import type { WorkRow } from '../../wire/index.ts'
import { groupRows, mergeCells } from './cells.ts'

const once = (bucket: number, ms: number) => ({ sum_ms: ms, buckets: [[bucket, 1] as const] })

it('adds up counts, errors and losses, and takes total time for own time where nothing was nested', () => {
  const errors = { boom: { count: 1, example: 'boom 7' } }
  expect(
    mergeCells([
      {
        count: 1,
        failures: 1,
        errors,
        total: once(30, 3),
        own: once(24, 1),
        losses: { expired: 2 },
      },
      { count: 1, failures: 1, errors, total: once(30, 3), losses: { expired: 1, dropped: 1 } },
    ]),
  ).toEqual({
    count: 2,
    failures: 2,
    errors: { boom: { count: 2, example: 'boom 7' } },
    total: { sum_ms: 6, buckets: [[30, 2]] },
    own: {
      sum_ms: 4,
      buckets: [
        [24, 1],
        [30, 1],
      ],
    },
    losses: { expired: 3, dropped: 1 },
  })
})

it('groups rows by the chosen labels, and never adds up different operations', () => {
  const row = (operation: string, node: string, program: string): WorkRow => ({
    kind: 'message',
    name: 'mails',
    labels: { operation, node, program },
    cell: { count: 1 },
  })
  const rows = [row('send', 'a', 'web'), row('send', 'b', 'web'), row('handle', 'a', 'web')]
  expect(groupRows(rows, ['program']).map(({ cell, labels }) => [labels, cell.count])).toEqual([
    [{ operation: 'send', program: 'web' }, 2],
    [{ operation: 'handle', program: 'web' }, 1],
  ])
})
