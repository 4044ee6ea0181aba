import { expect, it } from 'vitest'
import { degraded, took } from '../../../../test/support/cause-bench.ts'
import { multipliedUseOf } from './children.ts'
import type { Books } from './sheet.ts'

it.each([
  ['a flood of which half fails', 350, { failures: 180 }, { before: 1, now: 3.5 }],
  ['retries that are not recognised', 350, { failures: 250 }, undefined],
  ['retries of a whole batch', 210, { failures: 63, repeats: 40 }, undefined],
  ['a few more uses', 190, {}, undefined],
  ['a flood of which most fails', 500, { failures: 365, repeats: 310 }, { before: 1, now: 5 }],
  [
    'a flood of which nearly all fails',
    500,
    { failures: 400, repeats: 320 },
    { before: 1, now: 5 },
  ],
  ['retries until one succeeds', 500, { failures: 390, repeats: 390 }, undefined],
  ['a flood from half of the work', 260, { failures: 160 }, { before: 0.5, now: 2.6 }, 50],
  ['retries of a cache that cannot be filled', 270, { failures: 250, repeats: 170 }, undefined, 10],
  ['a cache that misses', 100, {}, undefined, 10],
])(
  'tells whether work has multiplied its use of a child: %s',
  (_, count, more, uses, usual = 100) => {
    const { books } = degraded('call:f', 'time', {
      before: { '': took(100, 50), '>call:g': took(usual, 20) },
      now: { '': took(100, 900), '>call:g': took(count, 200, more) },
    })
    const child = { kind: 'call', name: 'g', isChild: true } as const
    expect(multipliedUseOf(books as Books, undefined, child)).toEqual(uses)
  },
)
