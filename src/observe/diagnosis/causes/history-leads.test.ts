import { expect, it } from 'vitest'
import { row, timed } from '../../../../test/support/judge-bench.ts'
import { type Fault, faults } from '../../../core/telemetry/index.ts'
import { jobWaitReason, type WorkCell, type WorkRow } from '../../../core/wire/index.ts'
import { Comparison, type Lead, type Link } from '../accounts/comparison.ts'
import { chainFrom, withCauses } from './chain.ts'
import { degradationIn, leadsAt } from './history-leads.ts'

const F = { kind: 'call', name: 'f' } as const
const call = (cell: WorkCell, name = 'f', caller?: string) => row('call', name, cell, { caller })
const compared = (before: WorkRow[], now: WorkRow[]) =>
  new Comparison({ seconds: 60, rows: before }, { seconds: 60, rows: now })
const USUAL = { ...timed(1_000, 10), bytes: 1e5 }
const FAILING = { ...USUAL, failures: 500 }

it.each<[Fault, WorkCell, string[]]>([
  [faults.delayed(F), timed(1_000, 500), ['time']],
  [faults.delayed(F), USUAL, []],
  [faults.delayed({ ...F, operation: 'hold' }), USUAL, ['held']],
  [faults.delayedByChild(F), timed(1_000, 500), []],
  [faults.failing(F), FAILING, ['failures']],
  [faults.larger(F), { ...USUAL, bytes: 1e8 }, ['size']],
  [faults.traffic('surged', F), timed(9_000, 10), ['rate']],
  [faults.traffic('surged', F), timed(10, 10), []],
  [faults.traffic('stopped', F), timed(10, 10), ['rate']],
  [faults.output('surged', F), timed(9_000, 10), ['rate']],
  [faults.output('stopped', F), timed(10, 10), ['rate']],
  [faults.output('stopped', F), FAILING, ['failures']],
  [faults.quiet('web'), FAILING, []],
])('finds the accounts at %j, given %j', (effect, now, measures) => {
  const comparison = compared([call(USUAL)], [call(now)])
  const leads = leadsAt(comparison, { effect, share: 1 }, { work: F, measure: 'time' })
  expect(leads.map(({ measure }) => measure)).toEqual(measures)
})

it('goes from open work to the running work, or to the queue for which it waits', () => {
  const queues = (ms: number) => [
    row('message', 'other', timed(1_000, 10), { operation: 'handle' }),
    row('message', 'q', { ...timed(1_000, ms), failures: ms }, { operation: 'handle' }),
  ]
  const from: Lead = { work: { ...F, operation: 'open' }, measure: 'open' }
  const effect = faults.awaited(jobWaitReason('q'))
  const leads = (of: string) =>
    leadsAt(compared(queues(10), queues(500)), { of, effect, share: 1 }, from)
  expect(leads('children')).toMatchObject([{ work: F, measure: 'running' }])
  expect(leads('awaited')).toMatchObject([{ work: { name: 'q' }, measure: 'time' }])
})

const link = (measure: Link['measure'], now: number, more: object = {}): Link => ({
  ...{ work: { ...F, operation: '' }, measure, amount: { before: 5, now }, terms: [], ...more },
})

it.each<[Link, object]>([
  [
    link('rate', 9, {
      terms: [
        { is: 'sender', name: 'call:g', share: 1 },
        { is: 'sender', name: 'web' },
        { is: 'holder', name: 'call:h' },
      ],
    }),
    { symptom: 'surged', contributions: [{ labels: { caller: 'call:g' }, weight: 1 }] },
  ],
  [link('rate', 5), { symptom: 'stopped', series: { operation: undefined } }],
  [link('failures', 9), { symptom: 'abandoned' }],
  [link('failures', 9, { error: 'x' }), { symptom: 'failures' }],
  [
    link('open', 9, { terms: [{ is: 'wait', name: 'a worker' }] }),
    {
      series: { operation: 'open' },
      reading: { labels: { reason: 'a worker' }, cell: { level: 9 } },
    },
  ],
  [
    link('running', 9, { terms: [{ is: 'wait', name: 'a worker' }] }),
    { symptom: 'age', reading: { labels: { reason: undefined } } },
  ],
])('case %#: reads an account as a degradation', (account, degradation) => {
  expect(degradationIn(compared([], []), account)).toMatchObject(degradation)
})

it.each<[number, [is: string, share: number][], boolean[]]>([
  [
    1,
    [
      ['duration', 0.5],
      ['duration', 0.5],
    ],
    [true, false],
  ],
  [0.9, [['duration', 0.5]], [false]],
  [1, [['rest', 1]], [false]],
  [
    1,
    [
      ['count', 0.45],
      ['count', 0.05],
      ['count', 0.04],
    ],
    [true, true, false],
  ],
  [
    0.9,
    [
      ['count', 0.45],
      ['count', 0.05],
    ],
    [false, false],
  ],
])('marks the causes in %d of the effect among %j', (whole, shares, marks) => {
  const terms = shares.map(([is, share]) => ({ is, grew_by: is, share }))
  expect(withCauses(link('time', 9, { terms }), whole).terms.map((one) => one.is_cause)).toEqual(
    marks,
  )
})

it.each([
  ['has half of the effect', 510, 0, 10, ['f', 'g']],
  ['has less', 500, 0, 10, ['f']],
  ['is as slow for its other callers', 510, 9_000, 510, ['f', 'g']],
  ['is far slower for its other callers', 510, 9_000, 2_500, ['f']],
])('follows a callee only as far as fits, if that %s', (_, calleeMs, others, otherMs, names) => {
  const rows = (ms: number, inCallee: number, other: number) => [
    call(timed(1_000, ms)),
    call(timed(1_000, inCallee), 'g', 'call:f'),
    call(timed(others, other), 'g'),
  ]
  const comparison = compared(rows(20, 10, 10), rows(1_020, calleeMs, otherMs))
  expect(chainFrom(comparison, { work: F, measure: 'time' }).map(({ work }) => work.name)).toEqual(
    names,
  )
})

it('goes to the holder of a lock if that waits for its child', () => {
  const rows = (ms: number) => [call(timed(1_000, ms + 5)), call(timed(1_000, ms), 'g', 'call:f')]
  const step = { effect: faults.delayedByChild(F), share: 1 }
  const leads = leadsAt(compared(rows(5), rows(500)), step, { work: F, measure: 'held' })
  expect(leads).toMatchObject([{ work: F, measure: 'time' }])
})
