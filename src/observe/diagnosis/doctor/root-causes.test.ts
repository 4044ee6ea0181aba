import { describe, expect, it } from 'vitest'
import type { Finding } from '../../../core/telemetry/index.ts'
import { faults } from '../../../core/telemetry/index.ts'
import { rootCauses } from './root-causes.ts'

const finding = (code: string, more: Partial<Finding> = {}): Finding => ({
  severity: 'warning',
  code,
  node: 'a',
  subject: 'a',
  summary: `${code}.`,
  subjects: [],
  evidence: ['seen'],
  remedy: 'Mend it.',
  command: 'mpreg doctor',
  ...more,
})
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
