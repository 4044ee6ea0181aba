import { expect, it } from 'vitest'
import { type Facts, worded } from './wording.ts'

/** The runs take less than 1.5 times as long as before, because their waits have become shorter. */
function summaryWith(amount: { before: number; now: number }): string {
  const subject = { kind: 'run', name: 'order' }
  const step = { kind: 'step', name: 'order/print-label', operation: 'run' }
  const link = {
    work: { ...subject, operation: 'run' },
    measure: 'time',
    amount: { before: 3_800, now: 5_600 },
    terms: [{ is: 'child', work: step, amount, share: 1, is_cause: false }],
  }
  const facts = {
    subject,
    verdict: 'unchanged',
    chain: [link],
    run: null,
    ruled_out: [],
    not_measured: [],
  }
  return worded(facts as unknown as Facts).summary
}

it('names a step that has become much slower, although other waits hide it in the total', () => {
  expect(summaryWith({ before: 21, now: 3_000 })).toMatch(
    /'print-label'.* 3 s in each, up from 21 ms/,
  )
})

it.each([
  { before: 21, now: 200 },
  { before: 2_500, now: 4_500 },
])('does not name a step that went from $before to $now ms', (amount) => {
  expect(summaryWith(amount)).toBe("Nothing has become worse about runs of workflow 'order'.")
})

it.each([
  [true, "Nothing has become worse about requests for '/a' of shop."],
  [false, "Nothing has become worse about requests for '/a'."],
])("names a route's service only if there are several: %s", (namesService, summary) => {
  const subject = { kind: 'route', name: '/a', service: 'shop' }
  const facts = {
    subject,
    verdict: 'unchanged',
    chain: [],
    run: null,
    ruled_out: [],
    not_measured: [],
  }
  expect(worded({ ...facts, namesService } as unknown as Facts)).toEqual({ ...facts, summary })
})
