import { expect, it } from 'vitest'
import {
  among,
  degraded,
  open,
  reading,
  type Traits,
  took,
} from '../../../../test/support/cause-bench.ts'
import { afterHealthyMinute, NAMES, row, timed } from '../../../../test/support/judge-bench.ts'
import { WAIT_FOR_POOL, type WorkChange } from '../../../core/wire/index.ts'
import type { Degradation } from '../detectors/degradation.ts'
import { findingsAbout } from './degradation-findings.ts'

const findings = (...all: Degradation[]) => [
  ...findingsAbout(all, {
    ...NAMES,
    hasServices: true,
    productAt: (name) => (name === 'db' ? 'Redis' : undefined),
  }).keys(),
]
const change = (kind: WorkChange['kind'], more = {}): Traits => ({
  change: { at: 990, kind, summary: 'it changed', labels: {}, ...more },
})
const before = { '': took(100, 100), '>dependency:db': took(100, 20) }
const SURGE = degraded('call:f', 'surged', { levels: { now: 30, usual: 10 } })
const given = (ms: number, inChild = 20, abandoned = 40) => ({
  before,
  now: {
    '': took(100, ms, { failures: abandoned, abandoned }),
    '>dependency:db': took(100, inChild),
  },
})

it.each<[string, Degradation[], string, string]>([
  [
    'an unknown cause',
    [degraded('call:f', 'time', { before, now: { ...before, '': took(100, 500) } })],
    "Calls of 'f' take 500 ms, up from 100 ms. The cause is unknown. It is not in requests to db.",
    'Start with the investigation of this problem',
  ],
  [
    'a release',
    [degraded('call:f', 'time', change('release'))],
    "Calls of 'f' take 500 ms, up from 100 ms. This began after a change at 00:16 UTC: it changed.",
    'Undo that change',
  ],
  [
    'a start, which cannot be undone',
    [degraded('call:f', 'time', change('start'))],
    "Calls of 'f' take 500 ms, up from 100 ms. This began after a change at 00:16 UTC: it changed.",
    'The doctor does not know why',
  ],
  [
    'a differing setting',
    [degraded('call:f', 'time', change('setting', { comparison: 'x' }))],
    "Calls of 'f' take 500 ms, up from 100 ms. A setting differs there: it changed.",
    'Give that node the value that the others have',
  ],
  [
    'a harmless surge without its change',
    [{ ...SURGE, ...change('release') }],
    "Calls of 'f' have risen to 30 a second, up from 10 a second.",
    'If you did not expect more traffic',
  ],
  [
    'failures with a surge',
    [degraded('call:f', 'failures', { error: 'full' }), SURGE],
    "40 % of calls of 'f' fail, up from 0 %. The error is: full. Meanwhile, calls of 'f' have risen to 30 a second, up from 10 a second.",
    'If the additional traffic consists of retries',
  ],
  [
    'a known server',
    [
      degraded('dependency:db', 'time'),
      degraded('dependency:db', 'surged', { levels: SURGE.levels }),
    ],
    'Requests to Redis at db take 500 ms, up from 100 ms. Meanwhile, requests to Redis at db have risen to 30 a second, up from 10 a second.',
    'If the additional traffic consists of retries',
  ],
  [
    "the nodes' database",
    [degraded('database:d', 'time', { levels: { now: 2_000, usual: 5 } })],
    'Statements in d at db:5432 take 2 s, up from 5 ms. The cause is unknown.',
    'Look at the load of the database server',
  ],
  [
    'a loss that slowness causes',
    [degraded('call:f', 'time', given(500, 420)), degraded('call:f', 'abandoned', given(500, 20))],
    "Calls of 'f' take 500 ms, up from 100 ms. As a result, 40 % of calls of 'f' time out or are given up. Most of the added time is in requests to Redis at db, which take 420 ms, up from 20 ms.",
    'The doctor does not know why',
  ],
  [
    'a line behind slow handlers',
    [
      degraded('message:q handle', 'time'),
      degraded('message:q open', 'age', {
        ...reading(20, 'a consumer'),
        before: { handle: took(100, 100) },
        now: { handle: took(100, 500), 'open|a consumer': open(20) },
      }),
    ],
    "Messages of queue 'q' take 500 ms to handle, up from 100 ms. As a result, 20 messages of queue 'q' wait for a consumer, the oldest for 30 s. The cause is unknown.",
    'Start with the investigation of this problem',
  ],
  [
    'no loss that slowness does not cause',
    [degraded('call:f', 'time'), degraded('call:f', 'refused')],
    "Calls of 'f' take 500 ms, up from 100 ms. The cause is unknown.",
    'Start with the investigation of this problem',
  ],
  [
    'a hang',
    [degraded('route@shop:/a', 'abandoned', given(200))],
    "40 % of requests for '/a' of shop time out or are given up, up from 0 %. They do not finish in time: on average 2 are running, up from 1, and no nested work accounts for that. The cause is unknown.",
    'Find what they wait for',
  ],
  [
    'no hang, if it is hardly slower',
    [degraded('route@shop:/a', 'abandoned', given(199))],
    "40 % of requests for '/a' of shop time out or are given up, up from 0 %. The cause is unknown.",
    'Compare the timeout of the callers with the time that the work takes',
  ],
  [
    'a mistyped topic',
    [degraded('publication:orders.creatd publish', 'unheard')],
    "Publications to 'orders.creatd' reach no subscriber: 40 were lost lately. Did you mean 'orders.created'?",
    'Correct the name of the topic',
  ],
])('states %s', (_, degradations, summary, advice) => {
  const [first] = findings(...degradations)
  expect([first?.summary, first?.unexplained].filter(Boolean).join(' ')).toBe(summary)
  expect(first?.remedy.split(/[.,:]/)[0]).toBe(advice)
})

it.each<[string, Degradation, object]>([
  [
    'a function on one node',
    degraded('call:f', 'time', {
      contributions: [{ labels: { node: 'n', service: 'shop', caller: 'call:g' }, weight: 1 }],
      scope: { label: 'node', value: 'n' },
    }),
    {
      at: 'warning shop call on ws://n [ws://n]',
      about: 'function f,node n',
      bad: 'call f shop slow',
      service: 'shop',
    },
  ],
  [
    'a function of one caller',
    degraded('call:f', 'failures', {
      contributions: [{ labels: { entry: 'n', caller: 'call:g' }, weight: 1 }],
      scope: { label: 'caller', value: 'call:g' },
    }),
    { at: 'warning shop call on ws://n []', about: 'function f,function g', bad: 'call f failed' },
  ],
  [
    'a route',
    degraded('route@shop:/a', 'abandoned'),
    {
      at: 'warning shop route shop abandoned on ws://api-1 []',
      about: '',
      bad: 'route /a shop failed abandoned',
    },
  ],
  [
    'a failing server',
    degraded('dependency:db', 'failures', among('service', { shop: 1 })),
    { at: 'warning shop dependency on ws://api-1 []', about: '', bad: 'dependency db failed' },
  ],
  [
    'a slow server',
    degraded('dependency:db', 'time'),
    { at: 'warning shop dependency on ws://api-1 []', about: '', bad: 'dependency db slow' },
  ],
  [
    'a server that gets more',
    degraded('dependency:db', 'surged'),
    { at: 'info shop dependency on ws://api-1 []', about: '', hasSurged: true },
  ],
  [
    'slow sends',
    degraded('message:q send', 'time'),
    { at: 'warning shop message send on ws://api-1 []', about: 'queue q' },
  ],
  [
    'a step',
    degraded('step:w/pay handle', 'failures'),
    { at: 'warning shop step handle on ws://api-1 []', about: 'queue w', bad: 'step w/pay failed' },
  ],
  [
    'slow runs',
    degraded('run:w', 'time'),
    { at: 'info shop run on ws://api-1 []', about: 'queue w', bad: 'run w slow' },
  ],
  [
    'a new topic',
    degraded('publication:t publish', 'unheard', { isNew: true }),
    { at: 'info shop publication publish on ws://api-1 []', about: 'topic t' },
  ],
  [
    'storage',
    degraded('storage:put', 'time'),
    { at: 'info ws://api-1 storage on ws://api-1 []', about: '', minor: true },
  ],
  [
    'an event loop',
    degraded('resource:loop', 'time', among('node', { m: 0.5, n: 0.5 })),
    { at: 'warning shop resource on ws://m [ws://m,ws://n]', about: 'node m,node n' },
  ],
])('places the finding about %s', (_, degradation, place) => {
  const shown = findings(degradation).map((one) => {
    const { badCases, hasSurged, minor, node, nodes, place, service, severity, subjects } = one
    const bad = badCases && Object.values(badCases).join(' ')
    const about = subjects.map(({ kind, text }) => `${kind} ${text}`).join()
    return {
      at: `${severity} ${place} on ${node} [${nodes}]`,
      about,
      bad,
      hasSurged,
      minor,
      service,
    }
  })
  expect(JSON.parse(JSON.stringify(shown))[0]).toEqual(place)
})

it('reports no old topic that merely has no subscriber', () => {
  expect(findings(degraded('publication:t publish', 'unheard'))).toEqual([])
})

it('names callers as sentences do, in the place of their programs', () => {
  const labels = { caller: 'route@shop:/a', program: 'node' }
  const [one] = findings(degraded('call:f', 'time', { contributions: [{ labels, weight: 1 }] }))
  expect(one?.evidence.slice(1)).toEqual(["affected callers: route '/a' of shop"])
})

it.each(['slow', 'failing'])(
  'finds a %s store behind a callee whose other callers hide the harm',
  (fault) => {
    const rows = (isBad: boolean) => {
      const cell = (ms: number) => ({
        ...timed(50, isBad && fault === 'slow' ? ms + 300 : ms),
        failures: isBad && fault === 'failing' ? 20 : 0,
      })
      const other = { ...timed(300, 400), failures: 60 }
      return [
        ...Array.from({ length: 130 }, (_, no) =>
          row('call', 'stock', other, { caller: `call:${no}` }),
        ),
        row('call', 'stock', cell(10), { caller: 'call:checkout' }),
        row('call', 'checkout', cell(15)),
        row('dependency', 'db.test', cell(2), { caller: 'call:stock' }),
      ]
    }
    const bench = afterHealthyMinute(rows(false))
    bench.run(8, rows(true))
    expect(bench.found.map(({ series }) => series.name)).not.toContain('stock')
    const paths = bench.roots().map(({ path }) => path?.map(({ name }) => name))
    expect(paths).toEqual([['checkout', 'stock', 'db.test']])
  },
)

it('names only the caller whose requests to a shared server do not end', () => {
  const asked = (service: string) =>
    row('dependency', 'db', timed(50, 2), { caller: `call:${service}`, service, node: service })
  const bench = afterHealthyMinute([asked('shop'), asked('till')])
  bench.names = { ...NAMES, hasServices: true }
  const labels = { caller: 'call:till', operation: 'open' }
  const stuck = (step: number) =>
    row('dependency', 'db', { count: 0, level: 20, oldest_ms: 10_000 * step }, labels)
  expect(bench.vary(7, (step) => [asked('shop'), stuck(step)])[0]).toMatch(
    /^20 requests to db by till have not ended/,
  )
})

it('does not give requests whose clients have left the error of other requests', () => {
  const bench = afterHealthyMinute([row('route', '/a', timed(100, 5))])
  const errors = { full: { count: 1, example: 'no worker is free' } }
  const cell = { ...timed(100, 5), failures: 1, errors, losses: { abandoned: 60 } }
  expect(bench.run(5, [row('route', '/a', cell)])[0]).toMatch(
    /are given up, up from 0 %\. The cause is unknown\.$/,
  )
})

it.each([
  [true, ['node_slower']],
  [false, ['work_slower', 'work_slower', 'work_slower']],
])(
  'suspects the node that finds three servers slow at once, among services: %s',
  (hasServices, codes) => {
    const rows = (ms: number) =>
      ['db', 'cache', 'provider'].map((name) =>
        row('dependency', name, timed(100, ms), { node: 'a' }),
      )
    const bench = afterHealthyMinute(rows(10))
    bench.names = { ...NAMES, hasServices }
    bench.run(7, rows(200))
    expect(bench.roots().map(({ finding }) => finding.code)).toEqual(codes)
  },
)

it('does not repeat the name of a service for its only instance', () => {
  const [one] = findings(degraded('route@shop:/a', 'time', among('node', { shop: 1 })))
  expect(one?.summary).toBe("Requests for '/a' of shop take 500 ms, up from 100 ms.")
})

it('marks consumers that have stopped because they have worked off a batch', () => {
  const batch = { before: { handle: took(100, 5) }, levels: { now: 0, usual: 10 } }
  expect(findings(degraded('message:q handle', 'stopped', batch))).toMatchObject([
    { isCompletion: true },
  ])
})

it('does not hold a finding again that has been listed', () => {
  const early = degraded('call:f', 'time', {
    isEarly: true,
    knownSeconds: 0,
    ...among('node', { a: 1 }),
  })
  const busyNodes = new Set('a')
  const [listed, held] = [
    findingsAbout([early], NAMES),
    findingsAbout([early], { ...NAMES, busyNodes }),
  ]
  const isMinorAfter = (earlier: typeof listed) =>
    [...findingsAbout([early], { ...NAMES, busyNodes, earlier }).keys()][0]?.minor
  expect([isMinorAfter(listed), isMinorAfter(held)]).toEqual([undefined, true])
})

it.each([
  ['serves nothing while its users retry', 1, 'db acquire', { kind: 'dependency', name: 'db' }],
  ['serves as much as before, and gets more', 0.67, 'db acquire', undefined],
  ['serves more queries than before', 0.9, 'db', undefined],
])('knows whether to look at the holders of a pool that %s', (_, now, surged, stuck) => {
  const [timeouts] = findings(
    degraded('dependency:db acquire', 'failures', { error: 'timeout', levels: { now, usual: 0 } }),
    degraded(`dependency:${surged}`, 'surged', { levels: { now: 30, usual: 10 } }),
  )
  expect(timeouts?.stuck).toEqual(stuck && { ...stuck, reason: WAIT_FOR_POOL })
})
