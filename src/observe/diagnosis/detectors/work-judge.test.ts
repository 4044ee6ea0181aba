import { describe, expect, it } from 'vitest'
import {
  afterHealthyMinute,
  Bench,
  healthy,
  NAMES,
  quote,
  row,
  slow,
  timed,
} from '../../../../test/support/judge-bench.ts'
import {
  CONSUMER_SILENT,
  type WorkCell,
  type WorkChange,
  type WorkLabels,
  type WorkRow,
} from '../../../core/wire/index.ts'
import { findingsAbout } from '../causes/degradation-findings.ts'
import { WorkJudge } from './work-judge.ts'

const DAY_INTERVALS = 8_640

describe('work that is worse than its own past', () => {
  it.each([
    { ms: 150, shown: 140, intervals: 4 },
    { ms: 450, shown: 480, intervals: 2 },
  ])(
    'is reported after $intervals intervals at $ms ms, until it has recovered',
    ({ intervals, ms, shown }) => {
      const bench = afterHealthyMinute()
      const rows = [quote(timed(80, ms))]
      expect(bench.run(intervals - 1, rows)).toEqual([])
      expect(bench.run(1, rows)).toEqual([
        `Calls of 'quote' on api-1 take ${shown} ms, up from 9 ms. The cause is unknown.`,
      ])
      expect(bench.run(2, [healthy])).toEqual([])
    },
  )

  it('stays a problem for a day, and is then the usual level', () => {
    const bench = afterHealthyMinute()
    expect(bench.run(DAY_INTERVALS - 10, [slow])[0]).toContain('up from 9 ms')
    expect(bench.run(20, [slow])).toEqual([])
  })

  it('is accepted after an acknowledgement, and is then judged from its new level', () => {
    const bench = afterHealthyMinute()
    bench.run(6, [slow])
    bench.acknowledge()
    expect(bench.run(10, [slow])).toEqual([])
    expect(bench.run(5, [quote(timed(80, 5_000))])[0]).toContain('up from 480 ms')
  })

  it('is never accepted if it fails', () => {
    const bench = afterHealthyMinute()
    const failing = quote({ ...timed(80, 9), failures: 16 })
    bench.run(4, [failing])
    bench.acknowledge()
    expect(bench.run(DAY_INTERVALS + 10, [failing])[0]).toMatch(/^20 % of calls .* fail/)
  })

  it('is found in a function that is called once a minute', () => {
    const bench = new Bench()
    const minutes = (count: number, ms: number): string[] => {
      for (let minute = 1; minute < count; minute++) {
        bench.run(1, [quote(timed(1, ms))])
        bench.run(5, [])
      }
      return bench.run(1, [quote(timed(1, ms))])
    }
    expect(minutes(40, 9)).toEqual([])
    expect(minutes(6, 450)).toHaveLength(1)
  })

  it('is not reported because a program with slower requests has joined', () => {
    const batch = quote(timed(400, 450), { program: 'nightly' })
    expect(afterHealthyMinute().run(100, [healthy, batch])).toEqual([])
  })

  it('is not reported again at the same hour of the next day, unless it lasts longer', () => {
    const bench = afterHealthyMinute()
    expect(bench.run(30, [slow])).toHaveLength(1)
    bench.run(DAY_INTERVALS - 30, [healthy])
    expect(bench.run(30, [slow])).toEqual([])
    expect(bench.run(60, [slow])).toHaveLength(1)
  })

  it('keeps its onset and its change when another judge takes over', () => {
    const bench = afterHealthyMinute()
    bench.changed({ kind: 'setting', summary: 'a setting changed', labels: { node: 'api-1' } })
    const before = bench.run(5, [slow])
    const [saved] = JSON.parse(JSON.stringify(bench.judge.save(() => true)))
    bench.judge = new WorkJudge(bench.now)
    bench.judge.adopt(saved, bench.now)
    expect(before[0]).toContain('a setting changed')
    expect(bench.run(1, [slow])).toEqual(before)
  })
})

describe('a change', () => {
  const version = (name: string): Omit<WorkChange, 'at'> => ({
    kind: 'version',
    summary: `${name} 2.0.0 started`,
    subjects: [{ kind: 'call', name }],
    labels: { node: 'api-1', version: '2.0.0' },
  })
  const summaryAfter = (change: Omit<WorkChange, 'at'>, healthyIntervals: number): string => {
    const bench = afterHealthyMinute()
    bench.changed(change)
    bench.run(healthyIntervals, [healthy])
    return bench.run(6, [quote(timed(80, 450), { version: '2.0.0' })])[0] ?? ''
  }

  it('is named if it touched the work just before', () => {
    expect(summaryAfter(version('quote'), 0)).toContain('at 00:01 UTC: quote 2.0.0 started.')
  })

  it('is named if it brought new work that has failed from its first call on', () => {
    const bench = new Bench()
    bench.run(20, [])
    bench.changed(version('quote'))
    const failing = quote({ ...timed(80, 9), failures: 80 }, { version: '2.0.0' })
    expect(bench.run(4, [failing])[0]).toContain('quote 2.0.0 started.')
  })

  it('is the most specific one that fits, and the others are evidence', () => {
    const bench = afterHealthyMinute()
    const labels = { node: 'api-1' }
    bench.changed({ kind: 'start', summary: 'api-1 started', labels })
    bench.changed({ kind: 'release', summary: 'r2 started', labels })
    bench.changed({ kind: 'setting', summary: 'the timeout differs', labels })
    bench.changed({ kind: 'setting', summary: 'the limit differs', labels })
    expect(bench.run(6, [slow])[0]).toContain('at 00:01 UTC: the timeout differs.')
    const [finding] = findingsAbout(bench.found, NAMES).keys()
    expect(finding?.evidence.slice(-3)).toEqual([
      'another change at 00:01 UTC: the limit differs',
      'another change at 00:01 UTC: r2 started',
      'another change at 00:01 UTC: api-1 started',
    ])
  })

  it.each([
    ['another function', version('stock'), 0],
    ['another node', { kind: 'start', summary: 'api-2 started', labels: { node: 'api-2' } }, 0],
    [
      'another program',
      { kind: 'start', summary: 'x', labels: { node: 'api-1', program: 'x' } },
      0,
    ],
    ['the work long before', version('quote'), 12],
  ] as const)('is not named if it touched %s', (_, change, healthyIntervals) => {
    expect(summaryAfter(change, healthyIntervals)).toContain('The cause is unknown.')
  })
})

describe('work that is worse than its siblings', () => {
  it('is found on a node that was slow from the start, and gets few calls', () => {
    const rows = [healthy, quote(timed(2, 900), { node: 'api-2' })]
    expect(new Bench().run(6, rows)).toEqual([
      "Calls of 'quote' on api-2 take 960 ms, compared with 9 ms for other nodes. The cause is unknown.",
    ])
  })

  it('is found at an entry node whose calls time out', () => {
    const lost = quote(
      { count: 0, losses: { abandoned: 40 } },
      { node: 'api-2', operation: 'request' },
    )
    const rows = [
      quote(timed(40, 9), { entry: 'api-1' }),
      quote(timed(40, 9), { entry: 'api-2' }),
      lost,
    ]
    expect(new Bench().run(6, rows)[0]).toMatch(/^100 % of calls of 'quote' through api-2 time out/)
  })
})

describe('steady traffic', () => {
  it('has stopped if all nodes report none, but not if a report is missing', () => {
    expect(afterHealthyMinute().run(4, [])[0]).toContain('have stopped, down from 8 a second')
    expect(afterHealthyMinute().run(20, [], { missingNodes: new Set(['api-1']) })).toEqual([])
  })

  it('names the program whose traffic multiplied', () => {
    const admin = (count: number) => quote(timed(count, 9), { program: 'admin' })
    expect(afterHealthyMinute([healthy, admin(20)]).run(4, [healthy, admin(400)])[0]).toContain(
      'from admin have risen to 40 a second',
    )
  })

  it.each(['refused', 'no_subscriber'])('does not include work that was lost as %s', (reason) => {
    const lost = quote({ count: 0, losses: { [reason]: 80 } })
    expect(afterHealthyMinute([lost]).run(10, [])).toEqual([])
  })

  it('is not what a batch job has, which may end', () => {
    const bench = new Bench()
    bench.now = 86_400
    bench.run(100, [healthy])
    expect(bench.run(100, [])).toEqual([])
  })
})

describe('multiplied traffic', () => {
  const nested = (count: number) => quote(timed(count, 9), { caller: 'call:checkout' })

  it('names the function that makes the calls, and its new version once it does harm', () => {
    const afterDeploy = (ms: number) => {
      const checkout = (version: string, each: number) =>
        row('call', 'checkout', timed(20, each), { node: 'api-7', version })
      const bench = afterHealthyMinute([nested(20), checkout('1.0.0', 10)])
      bench.changed({
        kind: 'version',
        summary: 'checkout 2.0.0 started',
        subjects: [{ kind: 'call', name: 'checkout' }],
        labels: { node: 'api-7', version: '2.0.0' },
      })
      return bench.run(6, [nested(240), checkout('2.0.0', ms)])
    }
    expect(afterDeploy(10)).toEqual([expect.not.stringContaining('2.0.0')])
    expect(afterDeploy(120)).toEqual([
      expect.stringMatching(
        /checkout 2.0.0 started.* more calls of 'quote': each has 12, up from 1/,
      ),
    ])
  })

  it('is named beside the failures that it comes with', () => {
    expect(afterHealthyMinute().run(5, [quote({ ...timed(300, 9), failures: 200 })])).toEqual([
      expect.stringMatching(/ fail, .* Meanwhile, calls of 'quote' from web have risen to 30 a/),
    ])
  })

  it('names a program that has joined, if other work suffers', () => {
    const flood = quote(timed(900, 450), { program: 'importer' })
    expect(afterHealthyMinute().run(6, [slow, flood])).toEqual([
      expect.stringMatching(/have risen .* Most come from importer\. Meanwhile, .* take 480 ms/),
    ])
  })
})

describe('the answers of a function', () => {
  const answers = (bytes: number, program = 'web') =>
    quote({ ...timed(80, 9), bytes: 80 * bytes }, { program })

  it('are reported if they have grown large', () => {
    expect(afterHealthyMinute([answers(2_000)]).run(5, [answers(200_000)])[0]).toMatch(
      /^Answers of 'quote' on api-1 have grown to 2\d0 kB each/,
    )
    expect(afterHealthyMinute([answers(500)]).run(5, [answers(4_000)])).toEqual([])
  })

  it('may be larger for a program that has joined', () => {
    const rows = [answers(2_000), answers(200_000, 'export'), answers(200_000, 'backup')]
    expect(afterHealthyMinute([answers(2_000)]).run(20, rows)).toEqual([])
  })
})

describe('a program that reconnects again and again', () => {
  const connections = (count: number, labels: WorkLabels = {}): WorkRow => ({
    kind: 'connection',
    name: 'player',
    labels,
    cell: { count },
  })
  const looping = [connections(10), connections(10, { operation: 'reconnect' })]

  it('is reported if it used to keep its connection, until it does so again', () => {
    const bench = new Bench()
    bench.run(1, [connections(1)])
    bench.run(10 * DAY_INTERVALS, [])
    expect(bench.run(5, looping)).toEqual([
      expect.stringMatching(/^Reconnections of player have risen to 1 a second, up from 0 a /),
    ])
    expect(bench.run(30, [])).toEqual([])
  })

  it('is traced to its new release', () => {
    const bench = new Bench()
    bench.run(1, [connections(1)])
    bench.run(10, [])
    bench.changed({ kind: 'release', summary: 'player 2 started', labels: { program: 'player' } })
    expect(bench.run(5, looping)[0]).toContain('player 2 started.')
  })

  it('is not reported if it has always done so, nor if new processes connect', () => {
    expect(new Bench().run(30, looping)).toEqual([])
    const bench = new Bench()
    bench.run(1, [connections(1)])
    bench.run(100, [])
    expect(bench.run(10, [connections(10)])).toEqual([])
  })
})

describe('a cache that misses more often', () => {
  it.each([
    ['invalidated', 'Most of the missed entries had been invalidated.'],
    ['unknown', 'Most of the missed keys had not been in the cache lately. The cause is unknown.'],
  ])('says that the entries were %s', (reason, sentence) => {
    const rows = (loads: number): WorkRow[] => [
      { kind: 'cache', name: 'ranks', labels: { operation: 'read' }, cell: { count: 100 } },
      {
        kind: 'cache',
        name: 'ranks',
        labels: { operation: 'load', reason },
        cell: { count: loads },
      },
    ]
    expect(afterHealthyMinute(rows(1)).run(5, rows(90))[0]).toContain(`1 %. ${sentence}`)
  })
})

describe('the broken connections of a program', () => {
  const rows = (failures: number, error: string): WorkRow[] => [
    { kind: 'connection', name: 'worker', labels: {}, cell: { count: 5, failures } },
    {
      kind: 'message',
      name: 'images',
      labels: { operation: 'handle', program: 'worker' },
      cell: {
        ...timed(80, 30),
        failures,
        errors: { [error]: { count: failures, example: `${error} (message m-666)` } },
      },
    },
  ]
  const listedWith = (error: string) => afterHealthyMinute(rows(0, '')).run(8, rows(5, error))

  it('are explained by the messages that it left unanswered', () => {
    expect(listedWith(CONSUMER_SILENT)).toEqual([
      expect.stringMatching(/messages of queue 'images' at worker fail.*m-666/),
    ])
  })

  it('are not explained by the errors of its handler', () => {
    expect(listedWith('unknown format')).toHaveLength(2)
  })
})

describe('lost work', () => {
  it('is a problem without any past, and is named with the slow consumer behind it', () => {
    const handled = (cell: WorkCell): WorkRow[] => [
      { kind: 'message', name: 'sms', labels: { operation: 'handle' }, cell },
    ]
    const expiring = handled({ ...timed(10, 1_000), losses: { expired: 15 } })
    expect(new Bench().run(3, expiring)[0]).toMatch(/^60 % of messages of queue 'sms' expire/)
    expect(afterHealthyMinute(handled(timed(25, 100))).run(5, expiring)).toEqual([
      expect.stringMatching(/take 960 ms to handle.* As a result, 60 % of messages .* expire/),
    ])
  })

  it('is no problem if it is a topic that never had a subscriber and resembles none', () => {
    const unheard = (name: string): WorkRow[] => [
      { kind: 'publication', name, labels: {}, cell: { count: 0, losses: { no_subscriber: 20 } } },
    ]
    expect(new Bench().run(6, unheard('orders.updated'))).toEqual([])
    expect(new Bench().run(6, unheard('order.created'))[0]).toContain("mean 'orders.created'?")
  })
})
