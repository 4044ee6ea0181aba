import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  afterHealthyMinute,
  Bench,
  quote,
  row,
  timed,
} from '../../../../test/support/judge-bench.ts'
import { sampled } from '../../../../test/support/sampled.ts'
import type { WorkKind, WorkLabels } from '../../../core/wire/index.ts'

const open = (kind: WorkKind, name: string, level: number, seconds: number, labels?: WorkLabels) =>
  row(kind, name, { count: 0, level, oldest_ms: seconds * 1000 }, { operation: 'open', ...labels })

describe('open runs', () => {
  const starts = row('run', 'signup', { count: 20 }, { operation: 'start' })
  const ends = row('run', 'signup', timed(20, 2_000), { node: 'app-1', release: 'r1' })
  const waiting = (level: number, seconds: number, reason = "signal 'approved'") =>
    open('run', 'signup', level, seconds, { reason })
  const usual = [starts, ends, waiting(4, 2)]

  it('are reported with what they wait for, the signal that they ignore, and the deploy', () => {
    const bench = afterHealthyMinute(usual)
    bench.changed({ kind: 'release', summary: 'r2', labels: { node: 'app-1', release: 'r2' } })
    const ignored = row(
      'run',
      'signup',
      { count: 20, losses: { no_subscriber: 20 } },
      { operation: 'signal', reason: 'approval' },
    )
    expect(bench.vary(6, (step) => [starts, ignored, waiting(20 * step, 10 * step)])).toEqual([
      "120 runs of workflow 'signup' wait for signal 'approved', the oldest for 60 s. They receive signal 'approval' instead. This began after a change at 00:01 UTC: r2.",
    ])
    expect(bench.run(3, usual)).toEqual([])
  })

  it('are reported although their starts once had a burst, and also after a handover', () => {
    const bench = afterHealthyMinute(usual)
    bench.run(3, [starts, starts, starts, ...usual])
    bench.run(30, usual)
    const piling = (from: number) => (step: number) => [
      starts,
      ends,
      waiting(10 * (from + step), 10 * (from + step)),
    ]
    expect(bench.vary(6, piling(0))).toHaveLength(1)
    bench.handOver()
    expect(bench.vary(20, piling(6))).toHaveLength(1)
  })

  it('are reported whatever else waits, however long they usually take', async () => {
    const cases = fc.record({
      ordinary: fc.constantFrom(0, 3_000),
      forgottenSeconds: fc.constantFrom(0, 86_400),
      usualSeconds: fc.integer({ min: 1, max: 120 }),
      hanging: fc.integer({ min: 8, max: 19 }),
    })
    const isReported = fc.property(
      cases,
      ({ forgottenSeconds, hanging, ordinary, usualSeconds }) => {
        const rows = (step: number) => [
          starts,
          { ...ends, cell: timed(step === 0 ? 20 : 20 - hanging, 2_000) },
          waiting(ordinary, 86_400, "signal 'review'"),
          waiting(2 * usualSeconds + hanging * step, forgottenSeconds + usualSeconds + 10 * step),
        ]
        const bench = new Bench()
        expect(bench.run(400, rows(0))).toEqual([])
        expect(bench.vary(100, rows)).toEqual([
          expect.stringContaining("wait for signal 'approved'"),
        ])
      },
    )
    await fc.assert(isReported, { numRuns: sampled(20) })
  })

  it('may multiply with their starts, if each waits as long as before', () => {
    const bench = new Bench()
    bench.run(100, [starts, ends, waiting(10, 30)])
    bench.run(30, [...Array(5).fill([starts, ends]).flat(), waiting(50, 30)])
    expect(bench.roots().filter(({ finding }) => finding.severity !== 'info')).toEqual([])
  })

  it('may come to a second long wait for the first time', () => {
    const first = [starts, ends, waiting(3_600, 3_600, "signal 'review'")]
    const bench = afterHealthyMinute(first)
    for (let step = 1; step < 500; step++)
      expect(bench.run(1, [...first, waiting(10 * step, 10 * step)])).toEqual([])
  })

  it('take a bounded number of series, although each waits for a signal of its own', () => {
    const bench = afterHealthyMinute(usual)
    bench.vary(50, (step) => [starts, ends, waiting(1, 1, `signal ${step}`)])
    expect(bench.judge.save(() => true)).toHaveLength(11)
  })

  it('may have been piling up from the start, as those do that wait for days', () => {
    const bench = new Bench()
    for (let step = 1; step < 2_000; step++)
      expect(bench.run(1, [starts, waiting(20 * step, 10 * step)])).toEqual([])
  })

  it.each([
    ['sleep', (step: number) => waiting(20 * step, 10 * step, 'a timer')],
    ['be more, if they end as soon', () => waiting(100, 2)],
    ['include an old one', (step: number) => waiting(5, 10 * step)],
  ])('may %s', (_, level) => {
    expect(afterHealthyMinute(usual).vary(20, (step) => [starts, ends, level(step)])).toEqual([])
  })
})

describe('open messages', () => {
  const sent = (count: number, program: string) =>
    row('message', 'exports', { count }, { operation: 'send', program })
  const handled = (count: number) =>
    row('message', 'exports', timed(count, 200), { operation: 'handle', program: 'worker' })
  const backlog = (step: number) =>
    open('message', 'exports', 3_000 - 30 * step, 10 * step, { reason: 'a consumer' })
  const none = open('message', 'exports', 0, 0)

  it('are traced to the application that flooded the queue, also long afterwards', () => {
    const bench = afterHealthyMinute([sent(20, 'web'), handled(20), none])
    bench.run(1, [sent(20, 'web'), sent(3_000, 'bulk-import'), handled(50), backlog(0)])
    expect(bench.vary(30, (step) => [sent(20, 'web'), handled(50), backlog(step)])).toEqual([
      "2,100 messages of queue 'exports' wait for a consumer, the oldest for 5 min. They piled up when 3,000 arrived from bulk-import.",
    ])
  })

  it('are harm if their line only grows, but not if their only sender has sent a batch', () => {
    const severities = (rowsAt: Parameters<Bench['vary']>[1]) => {
      const bench = afterHealthyMinute([sent(20, 'web'), handled(20), none])
      bench.vary(8, rowsAt)
      return bench.roots().map(({ finding }) => finding.severity)
    }
    const line = (step: number) =>
      open('message', 'exports', 50 * step, 5 * step, { reason: 'a consumer' })
    expect(severities((step) => [sent(100, 'web'), handled(50), line(step)])).toEqual(['warning'])
    expect(
      severities((step) => [sent(step === 1 ? 3_000 : 20, 'web'), handled(50), backlog(step)]),
    ).toEqual([])
  })

  it('stop arriving if all sends are duplicates', () => {
    const repeated = row(
      'message',
      'exports',
      { count: 20 },
      { operation: 'send', program: 'web', reason: 'duplicate' },
    )
    expect(afterHealthyMinute([sent(20, 'web'), handled(20)]).run(6, [repeated])).toEqual([
      expect.stringMatching(/have stopped.* duplicates of an earlier message\.$/),
    ])
  })

  it('may wait in a queue that gets only batches', () => {
    const bench = afterHealthyMinute([none])
    bench.run(1, [sent(3_000, 'nightly'), backlog(0)])
    expect(bench.vary(30, (step) => [handled(30), backlog(step)])).toEqual([])
  })
})

it('names a dependency that has stopped answering, although no request to it ends', () => {
  const caller = 'call:quote'
  const usual = [quote(timed(40, 30)), row('dependency', 'rates.test', timed(40, 25), { caller })]
  const bench = afterHealthyMinute(usual)
  const hanging = (step: number) => [
    open('dependency', 'rates.test', 40 * step, 10 * step, { caller }),
  ]
  expect(bench.vary(5, hanging)).toEqual([
    expect.stringMatching(/^200 requests to rates.test have not ended, the oldest for 50 s\./),
  ])
  expect(bench.run(3, usual)).toEqual([])
})

it('lists the runs that hang in a step below the dependency of that step', () => {
  const caller = 'step:booking/charge'
  const starts = row('run', 'booking', { count: 20 }, { operation: 'start' })
  const bench = afterHealthyMinute([
    starts,
    row('run', 'booking', timed(20, 50)),
    row('dependency', 'pay.test', timed(20, 25), { caller }),
  ])
  const hanging = (step: number) => [
    starts,
    open('dependency', 'pay.test', 30, 10 * step, { caller }),
    open('run', 'booking', 20 * step, 10 * step, { reason: 'a worker' }),
  ]
  expect(bench.vary(8, hanging)).toEqual([expect.stringMatching(/^30 requests to pay.test/)])
})

describe('the heap', () => {
  const heap = (megabytes: number, node = 'app-4', release = 'r2') => [
    row(
      'resource',
      'heap',
      { count: 0, level: megabytes * 2 ** 20, limit: 1_000 * 2 ** 20 },
      { node, release },
    ),
  ]
  function afterDeploy() {
    const bench = afterHealthyMinute(heap(50, 'app-1', 'r1'))
    bench.changed({ kind: 'release', summary: 'r2', labels: { node: 'app-4', release: 'r2' } })
    return bench
  }

  it('is reported with its release long before it is full, if it keeps growing', () => {
    const bench = afterDeploy()
    expect(bench.vary(10, (step) => heap(50 + 10 * step))).toEqual([
      expect.stringMatching(
        /^The heap of app-4 in release r2 grows by 60 MB a minute.* 150 MB.* 1000 MB in 14 min\..*: r2\.$/,
      ),
    ])
    expect(bench.roots()[0]?.finding).toMatchObject({ wantsProfile: 'heap', node: 'ws://app-4' })
  })

  it('is not blamed on the first start of a service, before which there was no release', () => {
    const bench = new Bench()
    const start = (node: string, at: number) =>
      bench.judge.changed({ at, kind: 'release', summary: node, labels: { node, release: 'r2' } })
    start('app-1', 8)
    bench.run(1, heap(50, 'app-1'))
    start('app-4', 12)
    expect(bench.vary(16, (step) => [...heap(50, 'app-1'), ...heap(50 + 10 * step)])).toEqual([
      expect.not.stringContaining('after a change'),
    ])
    expect(bench.roots()[0]?.finding.remedy).not.toContain('Undo')
  })

  it('gets no advice to undo its release while it may only be filling a cache', () => {
    const bench = afterDeploy()
    expect(bench.vary(16, (step) => heap(50 + 3 * step))).toEqual([
      expect.stringContaining('after a change'),
    ])
    expect(bench.roots()[0]?.finding).toMatchObject({
      severity: 'info',
      remedy: expect.not.stringContaining('Undo'),
    })
  })

  it('is not blamed on a release in which it was steady at first', () => {
    const bench = afterDeploy()
    bench.run(6, heap(50))
    expect(bench.vary(20, (step) => heap(50 + 30 * step))).toEqual([
      expect.not.stringContaining('after a change'),
    ])
  })

  it.each([
    ['is larger', () => 300],
    ['grows once', (step: number) => (step < 8 ? 100 : 400)],
    ['warms up', (step: number) => 300 * (1 - 0.7 ** step)],
    ['gathers garbage until a profile', (step: number) => (step < 8 ? 50 + 10 * step : 50)],
    ['swings', (step: number) => 100 + 60 * (step % 4)],
  ])('is no problem if it only %s', (_, megabytes) => {
    const bench = afterDeploy()
    for (let step = 1; step < 40; step++) expect(bench.run(1, heap(megabytes(step)))).toEqual([])
  })
})

describe('our database', () => {
  const level = (operation: string, cell: object, labels?: WorkLabels) =>
    row('database', 'PostgreSQL', { count: 0, ...cell }, { operation, ...labels })
  const rows = (step: number, statementMs: number) => [
    level('transactions', { level: 1, oldest_ms: step * 10_000 }, { program: 'metabase' }),
    level('dead_rows', { level: 500 + step * 50_000 }, { key: 'mpreg.message' }),
    row('database', 'PostgreSQL', timed(200, statementMs), { node: 'app-1' }),
    row(
      'message',
      'mails',
      { count: 50, wait: timed(50, 5 * statementMs).total },
      { operation: 'handle', node: 'app-1' },
    ),
  ]

  it('only mentions an old transaction with its dead rows while no work suffers', () => {
    const bench = afterHealthyMinute(rows(0, 2))
    bench.vary(9, (step) => rows(step, 15))
    expect(bench.roots()).toMatchObject([
      { finding: { code: 'database_strained', severity: 'info' } },
    ])
  })

  it('names the old transaction once work suffers', () => {
    expect(afterHealthyMinute(rows(0, 2)).vary(6, (step) => rows(step, 120))).toEqual([
      expect.stringMatching(
        /^A transaction of metabase has been open in PostgreSQL at db:5432 for 60 s\..* 300,500 dead rows.* queue 'mails' wait/,
      ),
    ])
  })

  it('offers a scan as a lead only for work that became slower at about the same time', () => {
    const scans = (amount: number) => level('scanned_rows', { level: amount }, { key: 'orders' })
    const [usual, slow] = [quote(timed(80, 9)), quote(timed(80, 450))]
    expect(afterHealthyMinute([usual, scans(0)]).run(5, [slow, scans(2e6)])).toEqual([
      expect.stringMatching(
        /^Calls of 'quote'.* same time, PostgreSQL at db:5432 scans 2,000,000 rows .* orders\.$/,
      ),
    ])
    const queries = (ms: number) => row('dependency', 'db:5432', timed(80, ms))
    expect(afterHealthyMinute([queries(9), scans(0)]).run(5, [queries(450), scans(2e6)])).toEqual([
      expect.stringMatching(/^Requests to db:5432 .* same time, PostgreSQL at db:5432 scans/),
    ])
    const paid = (ms: number) => row('dependency', 'pay.test', timed(80, ms))
    expect(afterHealthyMinute([paid(9), scans(0)]).run(5, [paid(450), scans(2e6)])).toEqual([
      expect.not.stringContaining('PostgreSQL'),
    ])
    const called = (ms: number) => [
      quote({ ...timed(80, 10 * ms + 1), own: timed(80, 1).total }),
      row('dependency', 'db:5432', timed(800, ms), { caller: 'call:quote' }),
    ]
    expect(
      afterHealthyMinute([...called(1), scans(0)]).run(7, [...called(50), scans(2e6)]),
    ).toEqual([
      expect.stringMatching(
        /same time, PostgreSQL at db:5432 scans.* This also affects: Calls of 'quote'/,
      ),
    ])
    const bench = afterHealthyMinute([usual, scans(0)])
    expect(bench.run(20, [usual, scans(2e6)])).toEqual([])
    expect(bench.run(5, [slow, scans(2e6)])).toEqual([expect.stringContaining('cause is unknown')])
  })

  it('names the application that has taken its connections', () => {
    const connections = (taken: number) => [
      level('connections', { level: 9, limit: 97 }, { program: 'mpreg' }),
      level('connections', { level: taken }, { program: 'reports' }),
    ]
    expect(afterHealthyMinute(connections(5)).run(2, connections(88))).toEqual([
      '97 of the 97 connections that PostgreSQL at db:5432 allows are in use, 88 of them by reports.',
    ])
    const bench = afterHealthyMinute(connections(88))
    bench.acknowledge()
    expect(bench.run(9, connections(88))).toEqual([])
    bench.run(9, connections(5))
    expect(bench.run(3, connections(88))).toHaveLength(1)
  })
})
