import { describe, expect, it } from 'vitest'
import {
  afterHealthyMinute,
  Bench,
  healthy,
  quote,
  row,
  slow,
  timed,
} from '../../../../test/support/judge-bench.ts'
import { type Finding, faults } from '../../../core/telemetry/index.ts'
import type { WorkCell, WorkRow } from '../../../core/wire/index.ts'
import { findingsAbout } from '../causes/degradation-findings.ts'

function ruled(fields: Partial<Finding>): Finding {
  const texts = { node: '', subject: '', summary: '', remedy: '', command: '' }
  return { code: 'a_rule', severity: 'warning', subjects: [], evidence: [], ...texts, ...fields }
}

describe('a cause', () => {
  const everywhere = (ms: number) => ['a', 'b', 'c'].map((node) => quote(timed(30, ms), { node }))
  const stall = (node: string, explainsMs: number) =>
    ruled({ subject: node, explainsMs, causes: [faults.loopStalled(`ws://${node}`)] })

  it.each([
    ['is large and wide enough', [stall('a', 4_000), stall('b', 4_000)], false],
    ['is too small', [stall('a', 1_000), stall('b', 1_000)], true],
    ['is on too few nodes', [stall('a', 4_000)], true],
  ])('that %s', (_, stalls, standsAlone) => {
    const bench = afterHealthyMinute(everywhere(30))
    bench.run(5, everywhere(3_000))
    const codes = bench.roots(...stalls).map(({ finding }) => finding.code)
    expect(codes.includes('work_slower')).toBe(standsAlone)
  })

  it('may be a dependency that several functions share', () => {
    const rows = (ms: number) =>
      ['a', 'b', 'c'].flatMap((name) => [
        row('call', name, { ...timed(30, ms + 1), own: timed(30, 1).total }, { node: 'app-1' }),
        row('dependency', 'maps.test', timed(30, ms), { node: 'app-1', caller: `call:${name}` }),
      ])
    const bench = afterHealthyMinute(rows(30))
    expect(bench.run(6, rows(1_200))).toEqual([
      expect.stringMatching(/^Requests to maps.test take/),
    ])
    expect(bench.roots()[0]?.consequences).toHaveLength(3)
    expect(bench.roots()[0]?.finding.command).toBe(
      'mpreg work show maps.test --kind dependency --by caller',
    )
  })

  it('may be a lost node, whose clients are then not blamed', () => {
    const calls = ['a', 'b'].map((name) => ({ ...quote(timed(80, 9)), name }))
    const bench = afterHealthyMinute(calls)
    bench.run(6, [])
    const lost = ruled({ since: 60, causes: [faults.nodeUnavailable('ws://api-1')] })
    expect(bench.roots(lost).map(({ consequences }) => consequences.length)).toEqual([2])
  })

  it('may be a stall, which also delays the event loop and the statements', () => {
    const rows = (ms: number) => [
      row('resource', 'event_loop', timed(100, ms), { node: 'a' }),
      row('database', 'PostgreSQL', timed(100, 5 * ms), { node: 'a' }),
    ]
    const bench = afterHealthyMinute(rows(1))
    bench.run(6, rows(400))
    expect(bench.roots(stall('a', 9_000)).map(({ finding }) => finding.code)).toEqual(['a_rule'])
  })

  it('does not explain an alert that began minutes before it', () => {
    const parts = [{ effect: faults.callsFailing('quote'), share: 1 }]
    const cause = ruled({ since: 300, causes: [faults.callsFailing('quote')] })
    const roots = (since: number) =>
      new Bench().roots(cause, ruled({ code: 'alert_active', since, parts }))
    expect([roots(290), roots(100)]).toMatchObject([{ length: 1 }, { length: 2 }])
  })

  const statements = (ms: number) => row('database', 'PostgreSQL', timed(100, ms), { node: 'a' })
  const mails = (cell: WorkCell) =>
    row('message', 'mails', cell, { node: 'a', operation: 'handle' })
  const subjectsAfter = (before: WorkRow[], now: WorkRow[]) => {
    const bench = afterHealthyMinute(before)
    bench.run(9, now)
    return bench.roots().map(({ finding }) => finding.subject)
  }

  it.each([
    [250, 'PostgreSQL'],
    [1_500, 'mails'],
  ])('of a handler that takes %i ms beside statements of 200 ms is %s', (ms, subject) => {
    const before = [statements(2), mails(timed(30, 25))]
    expect(subjectsAfter(before, [statements(200), mails(timed(30, ms))])).toEqual([subject])
  })

  it('of a wait of seconds in a queue is not a few milliseconds in the database', () => {
    const waiting = (ms: number) => mails({ ...timed(30, 25), wait: timed(30, ms).total })
    const before = [statements(2), waiting(10)]
    expect(subjectsAfter(before, [statements(20), waiting(5_000)])).toEqual(['mails'])
  })

  it('is not a nested call that fails far more often than its caller', () => {
    const failing = (failures: number, example: string) => ({
      ...timed(60, 9),
      ...(failures && { failures, errors: { [example]: { count: failures, example } } }),
    })
    const rows = (own: number, nested: number) => [
      quote(failing(own, 'no cart')),
      row('call', 'track', failing(nested, 'down'), { node: 'a', caller: 'call:quote' }),
    ]
    expect(subjectsAfter(rows(0, 0), rows(15, 60)).sort()).toEqual(['quote', 'track'])
    expect(subjectsAfter(rows(0, 0), rows(60, 60))).toEqual(['track'])
  })

  it("of a rise in the work's own time is not a child", () => {
    const rows = (ownMs: number, childMs: number) => [
      quote({ ...timed(30, ownMs + childMs), own: timed(30, ownMs).total }),
      row('dependency', 'db.test', timed(30, childMs), { caller: 'call:quote' }),
    ]
    const [summary] = afterHealthyMinute(rows(10, 3_000)).run(9, rows(300, 3_500))
    expect(summary).toMatch(/outside nested calls/)
    expect(summary).not.toContain('added time is in requests')
  })

  it.each([
    ['RangeError: no discount', 40, 2],
    ['Error: the breaker is open', 40, 1],
    ['TypeError: no rows', 60, 1],
    ['RPC execution failed: TypeError: no stock', 40, 1],
  ])(
    'of a third of the failures is %s, if the child has %i of 60: %i problems',
    (error, ofChild, problems) => {
      const failing = (counts: Record<string, number>) => ({
        ...timed(100, 9),
        failures: Object.values(counts).reduce((sum, count) => sum + count),
        errors: Object.fromEntries(
          Object.entries(counts).map(([example, count]) => [example, { count, example }]),
        ),
      })
      const child = (cell: WorkCell) => row('dependency', 'db.test', cell, { caller: 'call:quote' })
      const bench = afterHealthyMinute([quote(timed(100, 9)), child(timed(100, 5))])
      const summaries = bench.run(6, [
        quote(failing({ down: 40, [error]: 20 })),
        child(failing({ down: ofChild })),
      ])
      expect(summaries).toHaveLength(problems)
      expect(
        summaries.some((one) => one.startsWith(`20 % of calls of 'quote'`) && one.includes(error)),
      ).toBe(problems > 1)
    },
  )

  describe('of a slow child is not that of the slow code beside it', () => {
    const rows = (ownMs: number, childMs: number, unchanged = 0, failures = 0) => [
      quote({ ...timed(60 - unchanged, ownMs + childMs), own: timed(60 - unchanged, ownMs).total }),
      ...(unchanged
        ? [quote({ ...timed(unchanged, childMs), own: timed(unchanged, 10).total })]
        : []),
      row('dependency', 'db.test', { ...timed(60, childMs), failures }, { caller: 'call:quote' }),
    ]
    const summariesOf = (now: WorkRow[]) => afterHealthyMinute(rows(10, 40)).run(9, now).sort()
    const ofChild = expect.stringMatching(/^Requests to db.test take/)

    it('if all of the work has that delay too', () => {
      const ofCode = expect.stringMatching(/^Calls of 'quote' .*take 290 ms outside nested calls/)
      expect(summariesOf(rows(310, 800))).toEqual([ofCode, ofChild])
    })

    it.each([
      ['only some of it has the delay, as in the line for a limit', rows(310, 800, 15)],
      ['the delay is small', rows(60, 800)],
    ])('unless %s', (_, now) => {
      expect(summariesOf(now)).toEqual([ofChild])
    })

    it('also if the larger fault has no finding of its own', () => {
      const loop = row('dependency', 'db.test', timed(1_200, 40), { caller: 'call:quote' })
      const summaries = summariesOf([rows(310, 800)[0] as WorkRow, loop])
      expect(summaries).toContainEqual(expect.stringContaining('outside nested calls'))
      expect(summaries).toContainEqual(expect.stringContaining('more requests to db.test'))
    })

    it('unless much less work gets done, as behind a saturated limit', () => {
      const bench = afterHealthyMinute([...rows(10, 40), ...rows(10, 40)])
      expect(bench.run(9, rows(310, 800))).toEqual([ofChild])
    })

    it('also after less work gets done, if both were listed before', () => {
      const twice = (some: WorkRow[]) => [...some, ...some]
      const bench = afterHealthyMinute(twice(rows(10, 40)))
      bench.run(7, twice(rows(310, 800)))
      for (let interval = 0; interval < 9; interval++) {
        bench.names = { ...bench.names, earlier: findingsAbout(bench.found, bench.names) }
        expect(bench.run(1, rows(310, 800))).toHaveLength(2)
      }
    })

    it.each([
      ['the code', rows(310, 40), rows(310, 40)],
      ['the child', rows(10, 800), rows(310, 40)],
    ])('and the slow code keeps its problem if %s was slow first', (_, first, last) => {
      const bench = afterHealthyMinute(rows(10, 40))
      const places = [first, rows(310, 800), last].flatMap((now) => {
        for (let interval = 0; interval < 7; interval++) {
          bench.names = { ...bench.names, earlier: findingsAbout(bench.found, bench.names) }
          bench.run(1, now)
        }
        return bench
          .roots()
          .flatMap(({ finding }) => (finding.subject === 'quote' ? finding.place : []))
      })
      expect(places.length).toBeGreaterThan(1)
      expect(new Set(places).size).toBe(1)
    })

    it('unless the delay may be the pause before a retry', () => {
      expect(summariesOf(rows(310, 800, 0, 20)).join()).not.toContain("quote' take")
    })
  })

  const withDatabase = (ms: number, failures = 0, waitedMs = ms) => {
    const errors = { x: { count: failures, example: 'not available' } }
    return [
      quote({
        ...timed(30, waitedMs + 1),
        own: timed(30, 1).total,
        ...(failures && { failures, errors }),
      }),
      row('dependency', 'db.test', timed(30, ms), { caller: 'call:quote' }),
    ]
  }

  it('may be a slow dependency of work that gives up, whatever its error says', () => {
    expect(afterHealthyMinute(withDatabase(9)).run(7, withDatabase(3_000, 20, 2_000))).toEqual([
      expect.stringMatching(/^Requests to db.test take/),
    ])
  })

  it('is not a slow dependency whose answers the failing work still waits for', () => {
    expect(afterHealthyMinute(withDatabase(9)).run(7, withDatabase(3_000, 20))).toEqual([
      expect.stringMatching(/^67 % of calls of 'quote' .*fail/),
      expect.stringMatching(/^Requests to db.test take/),
    ])
  })

  it('may be a refusal at the door', () => {
    const program = '(user)'
    const errors = { x: { count: 30, example: 'bad signature' } }
    const admitted = [
      row('admission', 'logins', { count: 30 }, { program }),
      quote(timed(80, 9), { program }),
    ]
    const refused = row(
      'admission',
      'logins',
      { count: 0, losses: { refused: 30 }, errors },
      { program },
    )
    expect(afterHealthyMinute(admitted).run(6, [refused])).toEqual([
      '100 % of logins from users are refused, up from 0 %. The error is: bad signature.',
    ])
  })
})

it('lists failed work before slow work, and a bare threshold after both', () => {
  const mail = (failures: number) => row('call', 'mail', { ...timed(80, 9), failures })
  const bench = afterHealthyMinute([healthy, mail(0)])
  bench.run(5, [slow, mail(0)])
  bench.run(5, [slow, mail(30)])
  const roots = bench.roots(ruled({ code: 'alert_active', severity: 'critical' }))
  expect(roots.map(({ finding }) => finding.code)).toEqual([
    'work_failing',
    'work_slower',
    'alert_active',
  ])
})

it('lists a large slowdown before an earlier small one', () => {
  const mail = (ms: number) => row('call', 'mail', timed(80, ms))
  const bench = afterHealthyMinute([healthy, mail(9)])
  bench.run(5, [healthy, mail(40)])
  bench.run(5, [slow, mail(40)])
  expect(bench.roots().map(({ finding }) => finding.subject)).toEqual(['quote', 'mail'])
})

it('lists the end of the requests for several routes once, and without a warning', () => {
  const routes = ['GET /', 'GET /health', 'POST /orders'].map((name) =>
    row('route', name, timed(40, 9)),
  )
  const severities = (left: number) => {
    const bench = afterHealthyMinute(routes)
    bench.run(6, routes.slice(0, left))
    return bench.roots().map(({ finding }) => finding.severity)
  }
  expect([severities(2), severities(0)]).toEqual([['info'], ['info']])
})

it('does not warn of a few more milliseconds', () => {
  const bench = afterHealthyMinute()
  bench.run(6, [quote(timed(80, 40))])
  expect(bench.roots().map(({ finding }) => finding.severity)).toEqual(['info'])
})

it('lists a few more milliseconds only for work that is very frequent', () => {
  const listed = (count: number) =>
    afterHealthyMinute([quote(timed(count, 2))]).run(6, [quote(timed(count, 14))])
  expect([listed(30), listed(3_000)]).toMatchObject([{ length: 0 }, { length: 1 }])
})

it('warns of a slow minority, although the median has also risen by a millisecond', () => {
  const bench = afterHealthyMinute([quote(timed(80, 1))])
  expect(bench.run(6, [quote(timed(48, 3)), quote(timed(32, 900))])).toEqual([
    expect.stringMatching(/^40 % of calls of 'quote' .*take more than/),
  ])
  expect(bench.roots()[0]?.finding.severity).toBe('warning')
})

it('does not miss the connections of the command line', () => {
  expect(afterHealthyMinute([row('connection', 'mpreg', { count: 10 })]).run(9, [])).toEqual([])
})

it('reports nothing when the reconnections of a deploy end', () => {
  expect(afterHealthyMinute([row('connection', 'shop', { count: 10 })]).run(9, [])).toEqual([])
})

it('does not report housekeeping that has become a little slower', () => {
  const sweeps = (ms: number) => [row('storage', 'queues.sweep', timed(10, ms), { node: 'a' })]
  expect(afterHealthyMinute(sweeps(5)).run(9, sweeps(30))).toEqual([])
  expect(afterHealthyMinute(sweeps(5)).run(9, sweeps(2_000))).toHaveLength(1)
})

it.each([
  ['room.lobby', '(user)', 0],
  ['user.ada.answer', 'page', 0],
  ['stock.changed', 'indexer', 1],
])('when the subscriber of %s, %s, leaves, lists %i problems', (topic, program, problems) => {
  const published = (cell: object) =>
    row('publication', topic, { count: 0, ...cell }, { operation: 'publish' })
  const delivered = row('publication', topic, { count: 100 }, { operation: 'deliver', program })
  const bench = afterHealthyMinute([published({ count: 100 }), delivered])
  expect(bench.run(6, [published({ losses: { no_subscriber: 100 } })])).toHaveLength(problems)
})

it('reports the end of a broadcast to users, and of calls that users have made for hours', () => {
  const program = '(user)'
  const broadcast = [
    row('publication', 'prices', { count: 50 }, { operation: 'publish' }),
    row('publication', 'prices', { count: 50_000 }, { operation: 'deliver', program }),
  ]
  expect(afterHealthyMinute(broadcast).run(6, [])).toHaveLength(1)
  const calls = [quote(timed(40, 9), { program })]
  expect(afterHealthyMinute(calls).run(6, [])).toEqual([])
  const bench = afterHealthyMinute(calls)
  bench.run(720, calls)
  expect(bench.run(6, [])).toHaveLength(1)
})

it('judges a new function although the application calls thousands of hosts', () => {
  const hosts = Array.from({ length: 2_500 }, (_, no) =>
    row('dependency', `h${no}.test`, timed(1, 9)),
  )
  const bench = afterHealthyMinute(hosts)
  bench.run(6, [healthy])
  expect(bench.run(5, [slow])).toHaveLength(1)
})

it('ends a surge even if rows are always missing', () => {
  const bench = afterHealthyMinute()
  const incomplete = { isComplete: () => false }
  expect(bench.run(5, [quote(timed(400, 9))], incomplete)).toHaveLength(1)
  expect(bench.run(5, [healthy], incomplete)).toEqual([])
})
