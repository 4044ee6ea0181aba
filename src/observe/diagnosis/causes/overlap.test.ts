import { expect, it } from 'vitest'
import { finding } from '../../../../test/support/cause-bench.ts'
import type { Cases } from '../../../core/telemetry/index.ts'
import { overlapsBadWork } from './overlap.ts'

type Periods = [from: number, until: number][]
const lost = (ms: number, addedMs: number, share?: number, perSecond?: number): Cases => ({
  perSecond,
  lost: { ms, addedMs, share },
})
const line = (addedMs: number): Cases => ({ lost: { ms: 5_000, addedMs, isLine: true } })
const ONE: Periods = [[1_004, 1_006]]
const TWO: Periods = [...ONE, [1_014, 1_016]]

/** The bad work began at 1000, and was seen in the two intervals since. */
function overlaps(periods: Periods, cases: Cases, part = 1): boolean {
  const acted = periods.map(([from, until]) => ({ from, until }))
  return overlapsBadWork(
    acted,
    finding('work_slower', { since: 1_000, seenAt: [1_010, 1_020], cases }),
    part,
  )
}

it.each<[string, Periods, Cases, Cases]>([
  ['half of the added time', ONE, lost(4_000, 4_000), lost(4_100, 4_100)],
  ['half of the bad operations', TWO, lost(1_100, 1_100, 0.39), lost(1_100, 1_100, 0.45)],
  [
    'one period for every second bad operation',
    TWO,
    lost(1_000, 1_000, 1, 0.2),
    lost(1_000, 1_000, 1, 0.21),
  ],
  [
    'periods in the bad intervals',
    [...ONE, [990, 992]],
    lost(1_000, 1_000, 1, 0.1),
    lost(1_000, 1_000, 1, 0.11),
  ],
  [
    'more than it cost the healthy work',
    [...ONE, [900, 925], [970, 990]],
    lost(5_000, 3_000),
    lost(5_100, 3_000),
  ],
  ['half of what a line has lost since its onset', TWO, line(10_000), line(10_100)],
  [
    'a period only once',
    [
      [1_005, 1_006],
      [1_004, 1_005.5],
      [1_004.2, 1_004.4],
    ],
    lost(4_000, 4_000),
    lost(4_100, 4_100),
  ],
])('needs %s', (_, periods, enough, tooMuch) => {
  expect([overlaps(periods, enough), overlaps(periods, tooMuch)]).toEqual([true, false])
})

it('needs fewer periods for a part of the bad operations', () => {
  expect(overlaps(TWO, lost(1_000, 1_000, 1, 0.4), 0.5)).toBe(true)
})

it('counts adjacent periods one by one', () => {
  expect(overlaps([...ONE, [1_006, 1_008]], lost(1_000, 1_000, 1, 0.2))).toBe(true)
})
