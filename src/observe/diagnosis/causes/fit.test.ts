import { expect, it } from 'vitest'
import { finding } from '../../../../test/support/cause-bench.ts'
import { type Finding, type FindingPart, faults } from '../../../core/telemetry/index.ts'
import { fitsEffect, fitsPart } from './fit.ts'

type Traits = Partial<Finding>
const FAULT = faults.nodeUnavailable('b')
const STALL = { acted: [{ from: 100, until: 103 }] }
const fewErrors = (error: string): Traits => ({ cases: { error }, explainsCases: { perSecond: 1 } })
const manyErrors = (error: string): Traits => ({ cases: { error, perSecond: 9 } })

it.each<[string, Traits, Traits, Traits]>([
  [
    'their ending',
    { explainsCases: { endings: ['slow'] } },
    { cases: { ending: 'slow' } },
    { cases: { ending: 'error' } },
  ],
  [
    'their kind',
    { explainsCases: { kinds: ['call'] } },
    { cases: { kind: 'call' } },
    { cases: { kind: 'run' } },
  ],
  [
    'their wait',
    { explainsCases: { waits: ['limit', 'lock'] } },
    { cases: { wait: "limit 'a'" } },
    { cases: { wait: '' } },
  ],
  [
    'an unknown trait',
    { explainsCases: { endings: [], kinds: [], waits: [] } },
    { cases: {} },
    { cases: { kind: 'run' } },
  ],
  [
    'their number at any node',
    { explainsCases: { countAtAnyNode: 5 } },
    { cases: { count: 10 } },
    { cases: { count: 11 } },
  ],
  [
    'their number at its node',
    { explainsCases: { count: 5 } },
    { cases: { count: 10 } },
    { cases: { count: 11 } },
  ],
  [
    'the node that has counted',
    { explainsCases: { count: 5 } },
    { node: 'b', cases: { count: 99 } },
    { cases: { count: 99 } },
  ],
  ...(['perSecond', 'open', 'share', 'total', 'blockedMs'] as const).map(
    (amount): [string, Traits, Traits, Traits] => [
      amount,
      { explainsCases: { [amount]: 0.2 } },
      { cases: { [amount]: 0.4 } },
      { cases: { [amount]: 0.41 } },
    ],
  ),
  [
    'an amount that they lack',
    { explainsCases: { open: 0 } },
    { cases: {} },
    { cases: { open: 1 } },
  ],
  [
    'an error that wraps its own',
    fewErrors('no stock (run r1)'),
    manyErrors('Step failed: no stock left'),
    manyErrors('no money'),
  ],
  [
    'an error that its own wraps',
    fewErrors('Error: declined'),
    manyErrors('declined'),
    manyErrors(''),
  ],
  [
    'an error of one word',
    fewErrors('failed'),
    manyErrors('Error: failed'),
    manyErrors('it failed again'),
  ],
  ['their delay', { explainsMs: 100 }, { delayMs: 100 }, { delayMs: 101 }],
  ['a delay that they lack', { explainsMs: 0 }, {}, { delayMs: 1 }],
  ['their last sighting', { since: 100 }, { seenAt: [10, 85] }, { seenAt: [10, 84] }],
  ['the start of its period', STALL, { seenAt: [100] }, { seenAt: [99] }],
  ['the end of its period', STALL, { seenAt: [105] }, { seenAt: [101, 106] }],
  [
    'any sighting of an alert',
    STALL,
    { code: 'alert_active', seenAt: [9, 101] },
    { code: 'alert_active', seenAt: [9] },
  ],
  [
    'most intervals of a degradation',
    { acted: [{ from: 100, until: 110 }] },
    { code: 'work_slower', seenAt: [100, 120, 200] },
    { code: 'work_slower', seenAt: [110, 121] },
  ],
  [
    'the time that a degradation has lost',
    STALL,
    { code: 'work_slower', seenAt: [110], delayMs: 6_000 },
    { code: 'work_slower', seenAt: [110], delayMs: 6_100 },
  ],
])('tells the operations that a cause explains from others by %s', (_, cause, fitting, other) => {
  const fits = (effect: Traits) =>
    fitsEffect(finding('cause', cause), finding('effect', effect), FAULT)
  expect([fits(fitting), fits(other)]).toEqual([true, false])
})

it.each([
  [faults.consumersFailing('a', 'q'), 'pay', 'ship', false],
  [faults.handlerTraced('failing', 'a', 'q'), 'pay', 'ship', false],
  [faults.consumersFailing('a', 'q'), 'pay', 'pay', true],
  [faults.consumersFailing('a', 'q'), undefined, 'pay', true],
  [faults.consumersFailing('a', 'q'), 'pay', undefined, true],
  [FAULT, 'pay', 'ship', true],
])('lets %j in the step %s explain the step %s: %s', (fault, one, other, fits) => {
  const inStep = (step: string | undefined) => finding('failing', { cases: { step } })
  expect(fitsEffect(inStep(one), inStep(other), fault)).toBe(fits)
})

it.each<[string, Traits, Partial<FindingPart>, boolean]>([
  ['work_slower', { since: 1_030 }, {}, true],
  ['work_slower', { since: 1_031 }, {}, false],
  ['work_slower', { since: 1_031, explainsCases: { since: 900 } }, {}, true],
  ['work_surged', { since: 1_000 }, { of: 'retries' }, true],
  ['work_surged', { since: 1_010 }, { of: 'retries' }, false],
  ['work_surged', { since: 1_010 }, { of: 'orphans' }, false],
  ['work_surged', { since: 1_010 }, { of: 'callers' }, true],
  ['work_slower', { since: 1_010 }, { of: 'retries' }, true],
  ['work_slower', { since: 880 }, { isJoint: true }, true],
  ['work_slower', { since: 879 }, { isJoint: true }, false],
  ['work_slower', { since: 879, explainsMs: 500 }, { isJoint: true }, true],
  ['work_slower', { since: 0 }, {}, true],
  ['work_slower', {}, { isJoint: true }, true],
  ['queue_full', { since: 5_000 }, {}, true],
  ['alert_active', { since: 1_120 }, {}, true],
  ['alert_active', { since: 1_121 }, {}, false],
  ['work_slower', { explainsMs: 50 }, {}, false],
  ['work_slower', { explainsMs: 50 }, { delayMs: 50 }, true],
  ['work_slower', { explainsCases: { endings: ['error'] } }, {}, false],
  ['work_slower', { explainsCases: { endings: ['error'] } }, { cases: {} }, true],
  ['work_slower', { explainsCases: { open: 1 } }, {}, true],
  ['work_slower', { explainsCases: { open: 1 } }, { cases: { open: 9 } }, false],
])(
  'holds a part of %s since 1000 against the cause %j, given %j: %s',
  (code, cause, part, fits) => {
    const effect = finding(code, { since: 1_000, delayMs: 100, cases: { ending: 'slow', open: 9 } })
    expect(fitsPart(finding('cause', cause), effect, { effect: FAULT, share: 1, ...part })).toBe(
      fits,
    )
  },
)
