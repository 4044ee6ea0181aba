import { describe, expect, it } from 'vitest'
import { afterHealthyMinute, row, timed } from '../../../../test/support/judge-bench.ts'
import type { Finding } from '../../../core/telemetry/index.ts'
import { CONSUMER_SILENT, type WorkCell, type WorkLabels } from '../../../core/wire/index.ts'

const server = (cell: WorkCell, labels: WorkLabels = {}) =>
  row('dependency', 'db.test', cell, { caller: 'call:list', ...labels })
const waiting = (step: number) => ({ count: 0, level: 20 * step, oldest_ms: 10_000 * step })

describe('a wait for a pool', () => {
  const acquire = (ms: number, reason?: string) =>
    server(timed(30, ms), { operation: 'acquire', ...(reason && { reason }) })
  const hold = (ms: number) => server(timed(30, ms), { operation: 'hold' })
  const usual = [acquire(0.1), hold(2), server(timed(30, 2))]

  it('is not blamed on a holder while the connections are nearly always idle', () => {
    const [summary] = afterHealthyMinute(usual).run(7, [acquire(1_000), hold(10)])
    expect(summary).toMatch(/^Requests for a pooled connection to db.test take/)
    expect(summary).not.toContain('accounts for')
  })

  it('is explained by the connections that it opens', () => {
    const now = [acquire(1_000, 'a new connection'), hold(10)]
    expect(afterHealthyMinute(usual).run(7, now)).toEqual([
      expect.stringContaining('Most of the added time is in waiting for a new connection.'),
    ])
  })

  it('names the caller that has not released its connections', () => {
    const labels = { operation: 'open', reason: 'a connection of the pool', key: 'call:order' }
    expect(afterHealthyMinute(usual).vary(7, (step) => [server(waiting(step), labels)])).toEqual([
      expect.stringContaining("Most of its connections are held by 'order'."),
    ])
  })
})

it('names the blocking command behind which requests wait', () => {
  const reason = "a blocking command of 'poll' on the same connection"
  const now = [server(timed(10, 2)), server(timed(20, 700), { reason })]
  expect(afterHealthyMinute([server(timed(30, 2))]).run(7, now)).toEqual([
    expect.stringContaining(`Most of the added time is in waiting for ${reason}.`),
  ])
})

it.each([
  ['poll', 1],
  ['search', 2],
])('lists the slow function %s under a blocking command only if it is its own', (name, roots) => {
  const reason = "a blocking command of 'poll' on the same connection"
  const call = (ms: number) => row('call', name, timed(30, ms), {})
  const bench = afterHealthyMinute([server(timed(30, 2)), call(2)])
  bench.run(7, [server(timed(10, 2)), server(timed(20, 700), { reason }), call(1_000)])
  const remedies = bench.roots().map(({ finding }) => finding.remedy)
  expect(remedies).toHaveLength(roots)
  expect(remedies).toContainEqual(expect.stringContaining('a connection of their own'))
})

it('does not blame a blocking command if other requests are as slow', () => {
  const now = [server(timed(10, 200)), server(timed(20, 200), { reason: 'a blocking command' })]
  expect(afterHealthyMinute([server(timed(30, 2))]).run(7, now)).toEqual([
    expect.not.stringContaining('blocking'),
  ])
})

it('does not blame a few more milliseconds of a dependency for failures', () => {
  const rows = (ms: number, failures: number) => [
    row('call', 'list', { ...timed(40, ms + 1), failures }),
    server(timed(40, ms)),
  ]
  expect(afterHealthyMinute(rows(3, 0)).run(7, rows(20, 10))[0]).toMatch(/^25 % of calls of 'list'/)
})

describe('requests that a route refuses', () => {
  const served = (count: number, ms = 5) => row('route', 'POST /paid', timed(count, ms))
  const refused = (count: number) => {
    const cell = {
      count: 0,
      losses: { refused: count },
      errors: { x: { count, example: 'HTTP 401' } },
    }
    return row('route', 'POST /paid', cell, { reason: 'refused' })
  }

  it('neither explain its slowness nor hide the dependency that does', () => {
    const caller = 'route:POST /paid'
    const rows = (ms: number) => [served(100, ms + 5), server(timed(100, ms), { caller })]
    expect(afterHealthyMinute(rows(50)).run(7, [...rows(900), refused(100)])).toEqual([
      expect.stringMatching(/^Requests to db.test take/),
    ])
    expect(afterHealthyMinute([served(100)]).run(7, [served(100, 900), refused(30)])).toEqual([
      expect.not.stringContaining('refused'),
    ])
  })

  const asked = (cell: Partial<WorkCell>) =>
    server({ ...timed(100, 2), ...cell }, { caller: 'route:POST /paid' })
  const missing = (count: number) =>
    asked({ answers: { rows: { count: 100 - count }, 'no row': { count, tolerated: count } } })

  it.each([
    [100, 100, true],
    [60, 60, true],
    [40, 100, false],
    [90, 20, false],
  ])('in %i cases of 100 are put down to %i missing rows: %s', (refusals, misses, isCause) => {
    const now = [served(100 - refusals), refused(refusals), missing(misses)]
    const [summary] = afterHealthyMinute([served(100), missing(0)]).run(7, now)
    expect(summary?.includes('queries to db.test now find no row')).toBe(isCause)
  })

  it.each([
    [100, 1],
    [40, 2],
  ])('in %i cases of 100 make %i problems with a server that always fails', (refusals, count) => {
    const now = [
      served(100 - refusals),
      refused(refusals),
      asked({ failures: 100, tolerated: 100 }),
    ]
    expect(afterHealthyMinute([served(100), asked({})]).run(7, now)).toHaveLength(count)
  })

  it('are not put down to a failing server that only the served requests ask', () => {
    const now = [served(50), refused(50), asked({ ...timed(50, 2), failures: 50, tolerated: 50 })]
    expect(afterHealthyMinute([served(100), asked({})]).run(7, now)).toHaveLength(2)
  })

  it('are no problem if they come on top of the usual ones, as those of a scanner do', () => {
    expect(afterHealthyMinute([served(100)]).run(7, [served(100), refused(100)])).toEqual([])
  })

  it('explain the runs that wait for the signal which the route used to send', () => {
    const run = (cell: WorkCell, labels: WorkLabels) => row('run', 'purchase', cell, labels)
    const starts = run({ count: 20 }, { operation: 'start' })
    const open = (cell: WorkCell) => run(cell, { operation: 'open', reason: "signal 'paid'" })
    const signals = run(
      { count: 20 },
      { operation: 'signal', reason: 'paid', caller: 'route:POST /paid' },
    )
    const few = open({ count: 0, level: 2, oldest_ms: 1_000 })
    const bench = afterHealthyMinute([served(20), starts, signals, run(timed(20, 1_000), {}), few])
    expect(bench.vary(7, (step) => [refused(20), starts, open(waiting(step))])).toEqual([
      "100 % of requests for 'POST /paid' are refused, up from 0 %. The error is: HTTP 401.",
    ])
  })
})

it('explains a line behind an order key by the message at its head, which keeps failing', () => {
  const mails = (cell: WorkCell, labels: WorkLabels) => row('message', 'mails', cell, labels)
  const [sent, handled] = [{ operation: 'send' }, { operation: 'handle' }]
  const open = (cell: WorkCell, reason: string) => mails(cell, { operation: 'open', reason })
  const bench = afterHealthyMinute([mails(timed(120, 1), sent), mails(timed(120, 20), handled)])
  const summaries = bench.vary(8, (step) => [
    mails(timed(120, 1), sent),
    mails({ ...timed(100, 20), failures: 3 }, handled),
    open(waiting(step), 'an earlier message with their order key'),
    open({ ...waiting(step), level: 1 }, 'a retry'),
  ])
  expect(summaries).toEqual([expect.stringMatching(/^3 % of messages .* fail.* order key/)])
})

it('does not explain the line of a busy order key by the retries of other keys', () => {
  const mails = (cell: WorkCell, labels: WorkLabels) => row('message', 'mails', cell, labels)
  const [sent, handled] = [{ operation: 'send' }, { operation: 'handle' }]
  const open = (cell: WorkCell, reason: string) => mails(cell, { operation: 'open', reason })
  const bench = afterHealthyMinute([mails(timed(120, 1), sent), mails(timed(120, 20), handled)])
  const summaries = bench.vary(8, (step) => [
    mails(timed(900, 1), sent),
    mails({ ...timed(300, 20), failures: 9 }, handled),
    open(waiting(step), 'an earlier message with their order key'),
    open({ ...waiting(step), level: 1 }, 'a retry'),
  ])
  expect(summaries.join()).not.toContain('As a result')
  expect(bench.roots()[0]).toMatchObject({
    finding: { summary: expect.stringMatching(/^Sends to queue 'mails' have risen/) },
    consequences: [{ code: 'work_stuck' }],
  })
})

it.each([
  [30, 30, ['db.test']],
  [40, 40, ['db.test']],
  [30, 40, ['list']],
  [3, 40, ['list']],
])(
  'explains more own time by %i retries only if about as many of 40 calls are slow: %i',
  (retries, slowCalls, roots) => {
    const calls = (count: number, ownMs: number) =>
      row('call', 'list', { ...timed(count, ownMs + 3_000), own: timed(count, ownMs).total })
    const rows = (failures: number, ownMs: number) => [
      calls(slowCalls, ownMs),
      ...(slowCalls < 40 ? [calls(40 - slowCalls, 5)] : []),
      server({ ...timed(40 + failures, 120_000 / (40 + failures)), failures, tolerated: failures }),
    ]
    const bench = afterHealthyMinute(rows(0, 5))
    bench.run(8, rows(retries, 400))
    const slow = bench
      .roots()
      .filter(({ consequences, finding }) =>
        [finding, ...consequences].some(({ subject }) => subject === 'list'),
      )
    expect(slow.map(({ finding }) => finding.subject)).toEqual(roots)
  },
)

it('keeps a few slow calls apart from as few that fail at once', () => {
  const calls = (cell: WorkCell) => row('call', 'checkout', cell)
  const bench = afterHealthyMinute([calls(timed(1_000, 20))])
  const errors = { Declined: { count: 25, example: 'declined' } }
  const failed = calls({ ...timed(25, 5), failures: 25, errors })
  bench.run(8, [calls(timed(935, 20)), calls(timed(40, 3_000)), failed])
  expect(
    bench
      .roots()
      .map(({ finding }) => finding.code)
      .sort(),
  ).toEqual(['work_failing', 'work_slower'])
})

it.each([0, 3])('takes slow and failed deliveries for one problem, %i intervals apart', (lead) => {
  const images = (cell: WorkCell) => row('message', 'images', cell, { operation: 'handle' })
  const bench = afterHealthyMinute([images(timed(200, 20))])
  const errors = { [CONSUMER_SILENT]: { count: 6, example: 'no acknowledgement' } }
  bench.run(lead, [images(timed(194, 20)), images(timed(6, 30_000))])
  bench.run(8, [images(timed(194, 20)), images({ ...timed(6, 30_000), failures: 6, errors })])
  expect(bench.roots().map(({ finding }) => finding.code)).toEqual(['work_failing'])
})

it('says that messages which are still sent neither wait nor arrive', () => {
  const mails = (operation: string) => row('message', 'mails', timed(30, 5), { operation })
  expect(afterHealthyMinute([mails('send'), mails('handle')]).run(7, [mails('send')])).toEqual([
    expect.stringMatching(/^Messages of queue 'mails' have stopped.* their delay/),
  ])
  const dropped = { ...mails('handle'), cell: { count: 0, losses: { dropped: 30 } } }
  const bench = afterHealthyMinute([mails('send'), mails('handle')])
  expect(bench.run(7, [mails('send'), dropped]).join()).not.toContain('delay')
})

it('lists a stall that explains nothing below work that fails', () => {
  const failing = { ...timed(30, 5), failures: 30 }
  const bench = afterHealthyMinute([row('call', 'pay', timed(30, 5))])
  bench.run(6, [row('call', 'pay', failing)])
  const texts = { node: 'ws://a', subject: 'ws://a', summary: '', remedy: '', command: '' }
  const starved: Finding = {
    ...texts,
    code: 'cpu_starved',
    severity: 'warning',
    subjects: [],
    evidence: [],
  }
  expect(bench.roots(starved).map(({ finding }) => finding.code)).toEqual([
    'work_failing',
    'cpu_starved',
  ])
})

it.each([
  ['HTTP 401', undefined, true],
  ['HTTP 500', undefined, false],
  ['HTTP 401', 'call:other', false],
])('mentions, beside %s, the failing requests of the caller %s: %s', (error, caller, isLead) => {
  const failing = (example: string) => ({
    ...{ ...timed(30, 2), failures: 30 },
    errors: { x: { count: 30, example } },
  })
  const issuer = (cell: WorkCell) =>
    row('dependency', 'issuer.test', cell, caller ? { caller } : {})
  const bench = afterHealthyMinute([server(timed(30, 2)), issuer(timed(30, 2))])
  const summaries = bench.run(7, [server(failing(error)), issuer(failing('HTTP 503'))])
  expect(summaries).toHaveLength(2)
  expect(summaries.some((one) => /db\.test.*issuer\.test/.test(one))).toBe(isLead)
})
