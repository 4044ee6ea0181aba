import { describe, expect, it } from 'vitest'
import { finding } from '../../../../test/support/cause-bench.ts'
import type { Finding } from '../../../core/telemetry/index.ts'
import { faults } from '../../../core/telemetry/index.ts'
import { listed, rootCauses } from './root-causes.ts'

const stall = finding('stall', {
  causes: [faults.loopStalled('a')],
  acted: [{ from: 100, until: 103 }],
})
const timeouts = (...seenAt: readonly number[]) =>
  finding('timeouts', { effects: [faults.loopStalled('a')], seenAt })
/** `cause > effect, effect` of each problem, the first one first. */
const explained = (...findings: readonly Finding[]) =>
  rootCauses(findings).map(({ consequences, finding: { code } }) =>
    [code, consequences.map((one) => one.code).join(', ')]
      .filter((text) => text !== '')
      .join(' > '),
  )

it('keeps the acknowledgement of either report, and the machine of a fault', () => {
  const acknowledged = { at: 100, by: 'operator' }
  const reports = [finding('full', { machine: 'm1' }), finding('full', { acknowledged })]
  const roots = rootCauses(reports)
  expect(roots).toMatchObject([{ finding: { acknowledged } }])
  expect(roots.map(listed)).toMatchObject([{ machine: 'm1' }])
})

describe('a fault explains another one', () => {
  it('only if both name the same fact', () => {
    const gone = finding('gone', { causes: [faults.nodeUnavailable('b')] })
    expect(explained(gone, finding('lost', { effects: [faults.nodeUnavailable('b')] }))).toEqual([
      'gone > lost',
    ])
    expect(explained(gone, finding('lost', { effects: [faults.nodeUnavailable('c')] }))).toEqual([
      'gone',
      'lost',
    ])
  })

  it('that was seen while it acted, each time, if it acted for moments', () => {
    expect(explained(stall, timeouts(101, 104))).toEqual(['stall > timeouts'])
    expect(explained(stall, timeouts(60, 101))).toEqual(['stall', 'timeouts'])
    expect(explained(stall, timeouts(110))).toEqual(['stall', 'timeouts'])
    expect(explained(stall, timeouts())).toEqual(['stall', 'timeouts'])
  })

  it('that was seen after it began', () => {
    const gone = finding('gone', { causes: [faults.nodeUnavailable('b')], since: 100 })
    const refused = (at: number) =>
      finding('refused', { effects: [faults.nodeUnavailable('b')], seenAt: [at] })
    expect(explained(gone, refused(200))).toEqual(['gone > refused'])
    expect(explained(gone, refused(50))).toEqual(['gone', 'refused'])
  })

  it('and is the next one that would, where the first does not', () => {
    const gone = finding('gone', { causes: [faults.nodeUnavailable('b')] })
    const lost = {
      ...timeouts(50),
      effects: [faults.loopStalled('a'), faults.nodeUnavailable('b')],
    }
    expect(explained(stall, gone, lost)).toEqual(['gone > timeouts', 'stall'])
  })

  it('if it is at the bottom of half of a figure, however small the parts', () => {
    const gone = finding('gone', { causes: [faults.nodeUnavailable('b')] })
    const taken = (name: string) =>
      finding('taken', {
        subject: name,
        effects: [faults.nodeUnavailable('b')],
        causes: [faults.callsFailing(name)],
      })
    const rate = (...shares: readonly number[]) =>
      finding('alert_active', {
        parts: shares.map((share, index) => ({ effect: faults.callsFailing(`f${index}`), share })),
      })
    const away = [gone, taken('f0'), taken('f1')]
    expect(explained(...away, rate(0.3, 0.3, 0.4))).toEqual(['gone > taken, taken, alert_active'])
    expect(explained(...away, rate(0.2, 0.2, 0.6))).toEqual(['gone > taken, taken', 'alert_active'])
  })

  it('and is as severe as the worst of them, but for figures', () => {
    const gone = finding('gone', { causes: [faults.nodeUnavailable('b')] })
    const severity = (code: string) =>
      rootCauses([
        gone,
        finding(code, { severity: 'critical', effects: [faults.nodeUnavailable('b')] }),
      ])[0]?.finding.severity
    expect(severity('queue_full')).toBe('critical')
    expect(severity('alert_active')).toBe('warning')
  })

  it('and is critical if a figure below it has measured an outage', () => {
    const gone = finding('gone', { causes: [faults.nodeUnavailable('b')] })
    const harm = { share: 1, count: 355, seconds: 70, isOfOneNode: true }
    const rate = finding('alert_active', { harm, effects: [faults.nodeUnavailable('b')] })
    expect(rootCauses([gone, rate])).toMatchObject([{ finding: { severity: 'critical' } }])
  })

  it('and is as severe as a figure about the same function', () => {
    const subjects = [{ kind: 'function', id: 'quote', text: 'quote' }] as const
    const failing = finding('work_failing', { subjects, causes: [faults.callsFailing('quote')] })
    const effects = [faults.callsFailing('quote')]
    const rate = finding('alert_active', { severity: 'critical', subjects, effects })
    expect(
      rootCauses([rate, failing]).map(({ finding }) => [finding.code, finding.severity]),
    ).toEqual([['work_failing', 'critical']])
  })

  it('in any order, if a rule accepts the finding of a detector as its cause', () => {
    const rule = finding('function_failing', {
      causes: [faults.callsFailing('f')],
      effects: [faults.callsTraced('failing', 'f')],
    })
    const traced = finding('work_failing', {
      causes: [faults.callsTraced('failing', 'f')],
      effects: [faults.callsFailing('f')],
    })
    expect(explained(rule, traced)).toEqual(['work_failing > function_failing'])
    expect(explained(traced, rule)).toEqual(['work_failing > function_failing'])
  })
})

it('the first problem is the worst, and of these the one that began first; figures come last', () => {
  expect(
    explained(
      finding('alert_active', { severity: 'critical', since: 10 }),
      finding('effect', { severity: 'critical', since: 30 }),
      finding('origin', { severity: 'critical', since: 20 }),
      finding('mild', { since: 5 }),
    ),
  ).toEqual(['origin', 'effect', 'mild', 'alert_active'])
})

it('lists a fault once, however many nodes report the same finding', () => {
  const reports = [1, 2, 3].map(() => finding('gone', { causes: [faults.nodeUnavailable('b')] }))
  expect(rootCauses(reports).map((root) => root.finding.causes)).toEqual([
    [faults.nodeUnavailable('b')],
  ])
})

it('waits for the finding of a deeper origin, unless something that is not minor depends on it', () => {
  const caller = finding('work_slower', {
    minor: true,
    origin: { is: 'work', step: { kind: 'call', name: 'stock' } },
    causes: [faults.callsFailing('checkout')],
  })
  const alert = finding('alert_active', { effects: [faults.callsFailing('checkout')] })
  expect(explained(caller, { ...alert, minor: true })).toEqual([])
  expect(explained(caller, alert)).toEqual(['work_slower > alert_active'])
})

const LINK = [faults.callsFailing('f')]
const WORK = { kind: 'call', name: 'f' }

it('states the wait that callers have measured, if the finding of their callee knows no cause', () => {
  const callee = finding('work_slower', { work: WORK, causes: LINK, unexplained: 'Unknown.' })
  const wordsWith = (is: 'instance' | 'work', name: string) => {
    const origin = { is, step: { ...WORK, name } }
    const caller = finding('work_waiting', { effects: LINK, origin, remedy: 'Profile it.' })
    return rootCauses([callee, caller]).map(({ finding }) => `${finding.summary} ${finding.remedy}`)
  }
  expect(wordsWith('instance', 'f')).toEqual([
    'work_slower. This also affects: work_waiting. Profile it.',
  ])
  expect(wordsWith('instance', 'g')).toEqual(['work_slower. Unknown. Mend it.'])
  expect(wordsWith('work', 'f')).toEqual(['work_slower. Unknown. Mend it.'])
})

it.each<[Partial<Finding>, Partial<Finding>, string]>([
  [{}, {}, 'work_surged. A deploy. This also affects: work_failing.'],
  [{}, { afterChange: 'Its own.' }, 'work_surged. This also affects: work_failing.'],
  [{}, { subject: 'f' }, 'work_surged. A deploy.'],
  [{}, { code: 'alert_active' }, 'work_surged. A deploy.'],
  [{}, { severity: 'info' }, 'work_surged.'],
  [{ severity: 'warning' }, {}, 'work_surged.'],
  [{ code: 'work_larger' }, {}, 'work_larger. This also affects: work_failing.'],
  [{ code: 'rule' }, { subject: 'f', afterChange: 'Its own.' }, 'rule. Its own.'],
  [{ code: 'rule' }, { afterChange: 'Its own.' }, 'rule.'],
])('adds to the cause %j what its consequence %j shows', (cause, effect, summary) => {
  const surge = { severity: 'info', work: WORK, causes: LINK, afterChange: 'A deploy.' } as const
  const all = [
    finding(cause.code ?? 'work_surged', { ...surge, ...cause }),
    finding('work_failing', { effects: LINK, ...effect }),
  ]
  expect(rootCauses(all).map((root) => root.finding.summary)).toEqual([summary])
})

it.each<[Partial<Finding>, Partial<Finding>, number]>([
  [{ isCompletion: true }, { code: 'work_stopped' }, 0],
  [{ isCompletion: true }, { code: 'work_failing' }, 1],
  [{ minor: true }, { code: 'work_failing', minor: true }, 0],
  [{ minor: true }, { code: 'rule', minor: true }, 1],
])('lists %j with the consequence %j %i times', (cause, effect, count) => {
  const stopped = finding('work_stopped', { causes: LINK, ...cause })
  expect(
    rootCauses([stopped, finding('', { subject: 'b', effects: LINK, ...effect })]),
  ).toHaveLength(count)
})

it('shows twelve consequences in full, and has the harm of the worst', () => {
  const effects = Array.from({ length: 14 }, (_, harm) =>
    finding('late', { effects: LINK, since: harm, work: { kind: 'run', name: `w${harm}`, harm } }),
  )
  const [root] = rootCauses([finding('cause', { causes: LINK, work: WORK }), ...effects])
  const evidence = root ? listed(root).evidence : []
  expect([evidence.length, root?.finding.work?.harm]).toEqual([14, 13])
  expect(evidence.at(-1)).toMatch(/^This also affects 2 more: late \(w\d+\), late \(w\d+\)$/)
})

describe('two reports of one fault', () => {
  const harm = (share: number) => ({ share, count: 1, seconds: 1 })
  const period = { from: 1, until: 2 }

  it.each<[Partial<Finding>, Partial<Finding>, Partial<Finding>]>([
    [{ severity: 'info' }, { summary: 'Worse.' }, { summary: 'Worse.' }],
    [{ minor: true }, { summary: 'Listed.' }, { summary: 'Listed.' }],
    [{ since: 5 }, { since: 3 }, { since: 3 }],
    [{ since: 5, detail: 'More.' }, {}, { since: 5, summary: 'gone. More.' }],
    [{ harm: harm(0.1) }, { harm: harm(0.2) }, { harm: harm(0.2) }],
    [{ withdrawnAt: 7 }, { withdrawnAt: 9 }, { withdrawnAt: 9 }],
    [{ acted: [period] }, { acted: [period] }, { acted: [period, period] }],
    [{ alerts: ['x'], effects: LINK }, {}, { alerts: ['x'], effects: LINK }],
    [
      { explainsCases: { open: 1, perSecond: 4 } },
      { explainsCases: { open: 2 } },
      { explainsCases: { open: 3, perSecond: undefined } },
    ],
  ])('merge %j and %j in either order', (one, other, merged) => {
    const reports = [finding('gone', one), finding('gone', other)]
    for (const all of [reports, reports.toReversed()])
      expect(rootCauses(all)).toMatchObject([{ finding: merged }])
  })

  it('keep a bounded number of lines and times', () => {
    const reports = Array.from({ length: 101 }, (_, no) =>
      finding('gone', { evidence: [`${no}`], seenAt: [no] }),
    )
    const { evidence, seenAt } = rootCauses(reports)[0]?.finding ?? {}
    expect([evidence?.length, seenAt?.length]).toEqual([12, 100])
  })
})
