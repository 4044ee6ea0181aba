/** The severity, the cause and the advice that failing work gets. */
import { expect, it } from 'vitest'
import { afterHealthyMinute, type Bench, row, timed } from '../../../../test/support/judge-bench.ts'
import { DELAYED_CASES, type Finding, faults } from '../../../core/telemetry/index.ts'
import type { WorkCell } from '../../../core/wire/index.ts'

function failing(failures: number, error = 'HTTP 500'): WorkCell {
  return { ...timed(100, 9), failures, errors: { [error]: { count: failures, example: error } } }
}
const orders = (cell: WorkCell, node = 'a') => row('route', 'POST /orders', cell, { node })
const severities = (bench: Bench) => bench.roots().map(({ finding }) => finding.severity)

it('calls a route critical once most of its requests fail, and does not flap around one half', () => {
  const bench = afterHealthyMinute([orders(timed(100, 9))])
  const seen = [45, 55, 45, 20].flatMap((failures) => {
    bench.run(7, [orders(failing(failures))])
    return severities(bench)
  })
  expect(seen).toEqual(['warning', 'critical', 'critical', 'warning'])
})

it('only warns if one node of three fails all its requests', () => {
  const others = ['b', 'c'].map((node) => orders(timed(100, 9), node))
  const bench = afterHealthyMinute([orders(timed(100, 9)), ...others])
  bench.run(6, [orders(failing(100)), ...others])
  expect(severities(bench)).toEqual(['warning'])
})

it.each([
  [5, true],
  [100, false],
])('calls refusals beside %i of the usual 100 calls critical: %s', (served, isCritical) => {
  const calls = (count: number) => row('call', 'quote', timed(count, 9), { node: 'a' })
  const refused = row(
    'call',
    'quote',
    { count: 0, losses: { refused: 150 } },
    { node: 'a', operation: 'request' },
  )
  const bench = afterHealthyMinute([calls(100)])
  bench.run(6, [calls(served), refused])
  expect(severities(bench)).toEqual([isCritical ? 'critical' : 'warning'])
})

it.each([
  [1.5, 100, 'HTTP 401', false],
  [8, 10, 'HTTP 401', false],
  [1.5, 100, 'TimeoutError', false],
  [1.5, 15, 'TimeoutError', true],
  [8, 100, 'TimeoutError', true],
])(
  'lets stalls of %d s in 10 explain %i of 100 with %s: %s',
  (seconds, failures, error, explains) => {
    const requests = (cell: WorkCell) => [row('dependency', 'pay.test', cell, { node: 'a' })]
    const bench = afterHealthyMinute(requests(timed(100, 9)))
    bench.run(6, requests(failing(failures, error)))
    const stalls: Finding = {
      ...{ code: 'event_loop_stalled', severity: 'warning', node: 'ws://a', subject: 'ws://a' },
      ...{ summary: '', remedy: '', command: '', subjects: [], evidence: [] },
      causes: [faults.loopStalled('ws://a')],
      explainsCases: DELAYED_CASES,
      acted: [61, 71, 81, 91, 101, 111].map((from) => ({ from, until: from + seconds })),
    }
    expect(bench.roots(stalls)).toHaveLength(explains ? 1 : 2)
  },
)

it.each([
  ['SQLSTATE 28P01 (login refused)', /^The server refuses the credentials/],
  ['SQLSTATE 53300 (too many connections)', /pools of its clients smaller/],
  ['Error ECONNREFUSED', /server is running/],
  ['timeout', /holds connections longest/],
])('advises a pool that fails with %s by that error', (error, remedy) => {
  const pool = (cell: WorkCell) => [row('dependency', 'db', cell, { operation: 'acquire' })]
  const bench = afterHealthyMinute(pool(timed(100, 9)))
  bench.run(6, pool(failing(100, error)))
  expect(bench.roots()[0]?.finding.remedy).toMatch(remedy)
})

it('only warns if one noisy caller fails while the usual calls succeed', () => {
  const calls = (program: string, cell: WorkCell) =>
    row('call', 'quote', cell, { node: 'a', program })
  const usual = calls('shop', timed(40, 9))
  const bench = afterHealthyMinute([usual, calls('script', timed(5, 9))])
  bench.run(6, [usual, calls('script', failing(100))])
  expect(severities(bench)).toContain('warning')
  expect(severities(bench)).not.toContain('critical')
})

it.each([
  ["signal 'approved'", false],
  ["request 'approval'", false],
  ['a timer', false],
  ['a running step', true],
])('calls runs that pile up waiting for %s critical: %s', (reason, isCritical) => {
  const starts = row('run', 'order', { count: 20 }, { operation: 'start' })
  const open = (level: number) =>
    row('run', 'order', { count: 0, level, oldest_ms: 500 * level }, { operation: 'open', reason })
  const bench = afterHealthyMinute([starts, row('run', 'order', timed(20, 2_000)), open(4)])
  bench.vary(12, (step) => [starts, open(20 * step)])
  expect(severities(bench).includes('critical')).toBe(isCritical)
})

it.each([
  [3, false],
  [70, true],
])(
  'calls 30 of the usual 100 successes beside %i hanging requests critical: %s',
  (hung, isCritical) => {
    const open = (level: number, oldest_ms: number) =>
      row('route', 'POST /orders', { count: 0, level, oldest_ms }, { operation: 'open', node: 'a' })
    const bench = afterHealthyMinute([orders(timed(100, 9)), open(1, 5)])
    bench.vary(12, (step) => [orders(timed(30, 9)), open(hung * step, 10_000 * step)])
    expect(severities(bench).includes('critical')).toBe(isCritical)
  },
)

it('keeps warning of refused requests when growing traffic makes up for the served ones', () => {
  const purchases = (count: number, refused: number) => [
    orders(timed(count - refused, 9)),
    row(
      'route',
      'POST /orders',
      { count: 0, losses: { refused } },
      { node: 'a', reason: 'refused' },
    ),
  ]
  const bench = afterHealthyMinute([orders(timed(60, 9))])
  const seen = [60, 99, 60, 99].map((count) => {
    bench.run(7, purchases(count, count / 3))
    return severities(bench)
  })
  expect(seen).toEqual(Array(4).fill(['warning']))
  expect(bench.run(7, [orders(timed(99, 9))])).toEqual([])
})

it('keeps warning of a delay that wavers around the limit of a warning', () => {
  const bench = afterHealthyMinute([orders(timed(100, 9))])
  const seen = [130, 95, 130, 40].flatMap((ms) => {
    bench.run(7, [orders(timed(100, ms))])
    return severities(bench)
  })
  expect(seen).toEqual(['warning', 'warning', 'warning', 'info'])
})

it.each([
  [100, false],
  [20, true],
])('points at a host that answers %i of 100 with 503, and offers to accept: %s', (bad, offers) => {
  const tax = (cell: WorkCell) => [row('dependency', 'tax.test', cell)]
  const bench = afterHealthyMinute(tax(timed(100, 9)))
  bench.run(6, tax(failing(bad, 'HTTP 503')))
  const remedy = bench.roots()[0]?.finding.remedy
  expect(remedy).toMatch(/^The server tax\.test, or a proxy before it, reports a fault/)
  expect(remedy?.includes('the usual level')).toBe(offers)
})

it('does not name consumers by their internal id', () => {
  const mails = (cell: WorkCell) => [
    row('message', 'mails', cell, { operation: 'handle', program: 'consumer_*' }),
  ]
  const bench = afterHealthyMinute(mails(timed(100, 9)))
  bench.run(6, mails(failing(100)))
  const { evidence = [], summary } = bench.roots()[0]?.finding ?? {}
  expect(summary).toMatch(/^100 % of messages of queue 'mails' fail/)
  expect(evidence.join()).not.toContain('consumer_')
})
