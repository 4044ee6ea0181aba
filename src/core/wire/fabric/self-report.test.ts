import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  packVitals,
  REPORTED_PROBLEMS_MAX,
  type ReportedProblem,
  type ReportedVitals,
  reportBytes,
  reportedProblem,
  reportedProblems,
  reportedVitals,
  type SelfReport,
} from './self-report.ts'
import { decodeSync, encodeSync, type SyncMessageOf } from './sync.ts'

const busy: ReportedVitals = {
  calls_per_second: 1240,
  failed_percent: 0.52,
  p95_ms: 14.2,
  loop_delay_ms: 11.3,
  cpu_percent: 100,
  memory_bytes: 212_000_000,
  messages_waiting: 3,
}
const idle: ReportedVitals = {
  ...busy,
  calls_per_second: 0,
  failed_percent: null,
  p95_ms: null,
  messages_waiting: null,
}
const STAMP = { node_id: 'a', epoch: 5, version: 4, beat: 3, age_ms: 250 }

/** Returns a report as another node would decode it. */
function received(report: unknown): unknown {
  const text = JSON.stringify({
    role: 'fabric-sync',
    payload: { kind: 'have', items: [['a', 5, 4, 3, 250, report]] },
  })
  const result = decodeSync(JSON.parse(text), text, 0)
  if ('rejected' in result) throw new Error(result.rejected)
  expect(result.dropped).toEqual([])
  const [stamp] = (result.message as SyncMessageOf<'have'>).items
  expect(stamp).toMatchObject(STAMP)
  return stamp?.report
}

describe('vitals in a heartbeat', () => {
  it.each([busy, idle])('take 14 characters, and decode to the measured values', (vitals) => {
    const packed = packVitals(vitals)
    expect(JSON.stringify(packed)).toHaveLength(16)
    expect(reportedVitals(packed)).toEqual(vitals)
    expect(received(packed)).toBe(packed)
  })

  it('keep three significant digits, from a hundredth to a billion', async () => {
    await fc.assert(
      fc.property(
        fc.double({ min: 0.01, max: 9.99e6, noNaN: true }),
        fc.nat({ max: 999_000_000 }),
        (calls, waiting) => {
          const read = reportedVitals(
            packVitals({ ...busy, calls_per_second: calls, messages_waiting: waiting }),
          )
          expect(read.calls_per_second).toBe(Number(calls.toPrecision(3)))
          expect(read.messages_waiting).toBe(Number(waiting.toPrecision(3)))
        },
      ),
    )
  })

  it('clamp values that are too large, and show null for a value that is not a number', () => {
    const read = reportedVitals(
      packVitals({ ...busy, messages_waiting: 5e12, p95_ms: Number.NaN, cpu_percent: -1 }),
    )
    expect(read).toMatchObject({ messages_waiting: 999_000_000, p95_ms: null, cpu_percent: 0 })
  })

  it('may include fields that this node does not know', () => {
    const newer = `${packVitals(busy)}ab`
    expect(received(newer)).toBe(newer)
    expect(reportedVitals(newer)).toEqual(busy)
  })
})

describe('a report', () => {
  const problem = reportedProblem('critical', 'queue_full', 'orders\u001b[2J', 1_761_000_000.4)

  it('lists problems only while there are some, without terminal control characters', () => {
    const report: SelfReport = [packVitals(busy), problem]
    expect(received(report)).toEqual(report)
    expect(reportedProblems(report)).toEqual([
      ['critical', 'queue_full', 'orders\\u001b[2J', 1_761_000_000],
    ])
    expect(reportedVitals(report)).toEqual(busy)
    expect(reportedProblems(packVitals(busy))).toEqual([])
  })

  it('from any node can be read by others, and is no larger than estimated', async () => {
    const odd = fc.constantFrom(
      'a',
      '"',
      '\\',
      '\n',
      '\u001b',
      '\u200b',
      '\u{e0001}',
      '\ud83d',
      'é',
      '中',
      '😀',
    )
    await fc.assert(
      fc.property(
        fc.array(fc.string({ unit: odd, maxLength: 80 }), { maxLength: REPORTED_PROBLEMS_MAX }),
        (subjects) => {
          const report: SelfReport = [
            packVitals(busy),
            ...subjects.map((subject) => reportedProblem('info', 'x', subject, 1)),
          ]
          expect(received(report)).toEqual(report)
          expect(Buffer.byteLength(JSON.stringify(report))).toBeLessThanOrEqual(reportBytes(report))
        },
      ),
    )
  })

  const many: readonly ReportedProblem[] = new Array(REPORTED_PROBLEMS_MAX + 1).fill(problem)
  it.each<[what: string, report: unknown]>([
    ['a number', 7],
    ['an object', { calls: 7 }],
    ['too short', 'abc'],
    ['too long', 'ab'.repeat(50)],
    ['with other characters', `${packVitals(busy).slice(1)}\u0007`],
    ['an empty array', []],
    ['with too many problems', [packVitals(busy), ...many]],
    ['with a problem of another shape', [packVitals(busy), ['critical']]],
    ['with an unknown severity', [packVitals(busy), ['bad', 'x', '', 1]]],
    ['with a control character', [packVitals(busy), ['info', 'x', '\u001b[2J', 1]]],
    ['with an endless subject', [packVitals(busy), ['info', 'x', 'y'.repeat(10_000), 1]]],
  ])('that is %s is dropped, but its heartbeat still counts', (_, report) => {
    expect(received(report)).toBeUndefined()
  })

  it('that is absent adds no member to the stamp', () => {
    expect(encodeSync({ kind: 'have', items: [STAMP] })).toBe(
      '{"role":"fabric-sync","payload":{"kind":"have","items":[["a",5,4,3,250]]}}',
    )
  })
})
