import { expect, it } from 'vitest'
import { degraded, took } from '../../../../test/support/cause-bench.ts'
import { multipliedUseOf } from './children.ts'
import type { Books } from './sheet.ts'

it.each([
  ['a flood of which half fails', 350, { failures: 180 }, { before: 1, now: 3.5 }],
  ['retries that are not recognised', 350, { failures: 250 }, undefined],
  ['retries of a whole batch', 210, { failures: 63, repeats: 40 }, undefined],
  ['a few more uses', 190, {}, undefined],
])('tells whether work has multiplied its use of a child: %s', (_, count, more, uses) => {
  const { books } = degraded('call:f', 'time', {
    before: { '': took(100, 50), '>call:g': took(100, 20) },
    now: { '': took(100, 900), '>call:g': took(count, 200, more) },
  })
  const child = { kind: 'call', name: 'g', isChild: true } as const
  expect(multipliedUseOf(books as Books, undefined, child)).toEqual(uses)
})
