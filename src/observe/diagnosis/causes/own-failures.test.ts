import { expect, it } from 'vitest'
import { degraded, took } from '../../../../test/support/cause-bench.ts'
import { ownFailuresBeside } from './own-failures.ts'

const DB = '>dependency:db'

/** Half of 200 calls fail. */
function failures(share: number, ofChild: number, affected = 100) {
  return degraded('call:f', 'failures', {
    before: { '': took(200, 9), [DB]: took(200, 5) },
    now: { '': took(200, 9, { failures: 100 }), [DB]: took(200, 5, { failures: ofChild }) },
    ...{ affected, affectedPerSecond: 10, levels: { now: 0.5, usual: 0 }, hasOtherErrors: true },
    programmingError: { example: 'TypeError: no cart', share },
  })
}

it('has the error and the size of the bug alone', () => {
  expect(ownFailuresBeside(failures(0.4, 60), false)).toMatchObject({
    ...{ isOwnPart: true, error: 'TypeError: no cart', hasOtherErrors: false, books: undefined },
    ...{ affected: 40, affectedPerSecond: 4, levels: { now: 0.2, usual: 0 } },
  })
})

it.each([
  ['a fifth of the failures', failures(0.2, 80), false, true],
  ['fewer', failures(0.19, 80), false, false],
  ['a tenth, once it has been found', failures(0.1, 90), true, true],
  ['fewer still', failures(0.09, 90), true, false],
  ['eight failures', failures(0.4, 60, 20), false, true],
  ['seven failures', failures(0.35, 60, 20), false, false],
  ['seven failures, once it has been found', failures(0.35, 60, 20), true, true],
  ['the larger part, which the whole already states', failures(0.4, 49), false, false],
  ['errors that follow the failures of the child', failures(0.4, 81), false, false],
  ['refusals', { ...failures(0.4, 60), symptom: 'refused' } as const, false, false],
])('decides whether a bug is a fault of its own: %s', (_, all, wasFound, isOwn) => {
  expect(ownFailuresBeside(all, wasFound) !== undefined).toBe(isOwn)
})
