import { describe, expect, it } from 'vitest'
import { conclusions } from './conclusions.ts'
import type { Suspicion } from './finding.ts'

const fault = (code: string, more: Partial<Suspicion> = {}): Suspicion => ({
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
const stall = fault('stall', { causes: ['stalled:a'], acted: [{ from: 100, until: 103 }] })
const timeouts = (...seenAt: readonly number[]) =>
  fault('timeouts', { effects: ['stalled:a'], seenAt })
/** `cause > effect, effect` of each problem, the first one first. */
const explained = (...faults: readonly Suspicion[]) =>
  conclusions(faults).map(({ consequences, fault: { code } }) =>
    [code, consequences.map((one) => one.code).join(', ')]
      .filter((text) => text !== '')
      .join(' > '),
  )

describe('a fault explains another one', () => {
  it('only if both name the same fact', () => {
    const gone = fault('gone', { causes: ['peer:b'] })
    expect(explained(gone, fault('lost', { effects: ['peer:b'] }))).toEqual(['gone > lost'])
    expect(explained(gone, fault('lost', { effects: ['peer:c'] }))).toEqual(['gone', 'lost'])
  })

  it('that was seen while it acted, each time, if it acted for moments', () => {
    expect(explained(stall, timeouts(101, 104))).toEqual(['stall > timeouts'])
    expect(explained(stall, timeouts(60, 101))).toEqual(['stall', 'timeouts'])
    expect(explained(stall, timeouts(110))).toEqual(['stall', 'timeouts'])
    expect(explained(stall, timeouts())).toEqual(['stall', 'timeouts'])
  })

  it('that was seen after it began', () => {
    const gone = fault('gone', { causes: ['peer:b'], since: 100 })
    const refused = (at: number) => fault('refused', { effects: ['peer:b'], seenAt: [at] })
    expect(explained(gone, refused(200))).toEqual(['gone > refused'])
    expect(explained(gone, refused(50))).toEqual(['gone', 'refused'])
  })

  it('and is the next one that would, where the first does not', () => {
    const gone = fault('gone', { causes: ['peer:b'] })
    const lost = { ...timeouts(50), effects: ['stalled:a', 'peer:b'] }
    expect(explained(stall, gone, lost)).toEqual(['gone > timeouts', 'stall'])
  })

  it('if it is at the bottom of half of a figure, however small the parts', () => {
    const gone = fault('gone', { causes: ['peer:b'] })
    const taken = (name: string) =>
      fault('taken', { subject: name, effects: ['peer:b'], causes: [`calls:${name}`] })
    const rate = (...shares: readonly number[]) =>
      fault('alert_active', {
        parts: shares.map((share, index) => ({ effect: `calls:f${index}`, share })),
      })
    const away = [gone, taken('f0'), taken('f1')]
    expect(explained(...away, rate(0.3, 0.3, 0.4))).toEqual(['gone > taken, taken, alert_active'])
    expect(explained(...away, rate(0.2, 0.2, 0.6))).toEqual(['gone > taken, taken', 'alert_active'])
  })

  it('and is as severe as the worst of them, but for figures', () => {
    const gone = fault('gone', { causes: ['peer:b'] })
    const severity = (code: string) =>
      conclusions([gone, fault(code, { severity: 'critical', effects: ['peer:b'] })])[0]?.fault
        .severity
    expect(severity('queue_full')).toBe('critical')
    expect(severity('alert_active')).toBe('warning')
  })

  it('and is as severe as a figure about the same function', () => {
    const subjects = [{ kind: 'function', id: 'quote', text: 'quote' }] as const
    const failing = fault('work_failing', { subjects, causes: ['degraded:quote'] })
    const effects = ['degraded:quote']
    const rate = fault('alert_active', { severity: 'critical', subjects, effects })
    expect(conclusions([rate, failing]).map(({ fault }) => [fault.code, fault.severity])).toEqual([
      ['work_failing', 'critical'],
    ])
  })

  it('in any order, if a rule accepts the finding of a detector as its cause', () => {
    const rule = fault('function_failing', { causes: ['calls:f'], effects: ['traced-failing:f'] })
    const traced = fault('work_failing', { causes: ['traced-failing:f'], effects: ['calls:f'] })
    expect(explained(rule, traced)).toEqual(['work_failing > function_failing'])
    expect(explained(traced, rule)).toEqual(['work_failing > function_failing'])
  })
})

it('the first problem is the worst, and of these the one that began first; figures come last', () => {
  expect(
    explained(
      fault('alert_active', { severity: 'critical', since: 10 }),
      fault('effect', { severity: 'critical', since: 30 }),
      fault('origin', { severity: 'critical', since: 20 }),
      fault('mild', { since: 5 }),
    ),
  ).toEqual(['origin', 'effect', 'alert_active', 'mild'])
})
