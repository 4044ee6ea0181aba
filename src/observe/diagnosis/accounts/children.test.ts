import { expect, it } from 'vitest'
import { degraded, took } from '../../../../test/support/cause-bench.ts'
import { multipliedUseOf } from './children.ts'
import type { Books } from './sheet.ts'

it.each([
  ['a flood of which half fails', 350, 180, { before: 1, now: 3.5 }],
  ['retries', 350, 250, undefined],
  ['a few more uses', 190, 0, undefined],
])('tells whether work has multiplied its use of a child: %s', (_, count, failures, uses) => {
  const { books } = degraded('call:f', 'time', {
    before: { '': took(100, 50), '>call:g': took(100, 20) },
    now: { '': took(100, 900), '>call:g': took(count, 200, { failures }) },
  })
  const child = { kind: 'call', name: 'g', isChild: true } as const
  expect(multipliedUseOf(books as Books, undefined, child)).toEqual(uses)
})
