/** Gives each kind of degradation a small account, and checks among which steps it is divided. */
import { describe, expect, it } from 'vitest'
import {
  among,
  degraded,
  open,
  reading,
  stepText,
  type Traits,
  took,
} from '../../../../test/support/cause-bench.ts'
import { faultText } from '../../../core/telemetry/index.ts'
import type { Degradation } from '../detectors/degradation.ts'
import { effectOf } from '../detectors/degradation.ts'
import { byNodes, suspectsAt } from './node-steps.ts'
import { stepsOf } from './steps.ts'

type Case = [title: string, degradation: Degradation, steps: string[]]
const DB = '>dependency:db'
const USUAL = { '': took(100, 100), [DB]: took(100, 20) }
const call = (
  symptom: Degradation['symptom'],
  now: NonNullable<Traits['now']>,
  more: Traits = {},
) => degraded('call:f', symptom, { before: USUAL, now, ...more })
const QUEUE = { send: took(100, 1, { bytes: 1_000 }), handle: took(100, 100, { bytes: 1_000 }) }
const queue = (
  operation: string,
  symptom: Degradation['symptom'],
  now: NonNullable<Traits['now']>,
  more: Traits = {},
) =>
  degraded(`message:q ${operation}`, symptom, { before: QUEUE, now: { ...QUEUE, ...now }, ...more })
const RUNS = { start: took(100, 0), '': took(100, 100) }
const runs = (reason: string, starts = 100, more: Traits = {}) =>
  degraded('run:w open', 'age', {
    before: RUNS,
    now: { ...RUNS, start: took(starts, 0), [`open|${reason}`]: open(20) },
    ...reading(20, reason),
    ...more,
  })
const POOL = { acquire: took(100, 1), 'hold|call:f': took(100, 20), '': took(100, 10) }
const pool = (
  operation: string,
  symptom: Degradation['symptom'],
  now: NonNullable<Traits['now']>,
) => degraded(`dependency:db ${operation}`, symptom, { before: POOL, now: { ...POOL, ...now } })
const TIMEOUT = { error: 'TimeoutError' }

describe.each<[string, Case[]]>([
  [
    'more time',
    [
      [
        'a slower child, and its own code',
        call('time', { '': took(100, 500), [DB]: took(100, 320) }),
        ['children → delayed: dependency:db 0.75', 'arrivals → traffic-surged: call:f 0.25 upward'],
      ],
      [
        'a child with a twentieth',
        call('time', { '': took(100, 2_100), [DB]: took(100, 120) }),
        ['children → delayed: dependency:db 0.05', 'arrivals → traffic-surged: call:f 0.95 upward'],
      ],
      ...(
        [
          ['a rise that leaves one server idle most of the time', 390, 400, false],
          ['a rise that may fill one server', 390, 400, true, 13],
          ['a flood, which may exhaust anything', 400, 400, true, 0.1],
          ['a rise with a delay that users do not notice', 390, 90, true],
        ] as const
      ).map(
        ([title, count, ms, explains, usualMs = 10]): Case => [
          title,
          degraded('dependency:db', 'time', {
            before: { '': took(100, usualMs) },
            now: { '': took(count, ms) },
          }),
          explains ? ['arrivals → traffic-surged: dependency:db 1 upward'] : [],
        ],
      ),
      [
        'a rise that harms only a caller with few of the requests',
        degraded('dependency:db', 'time', {
          before: { '': took(300, 10) },
          now: { '': took(900, 50) },
          scope: { label: 'caller', value: 'call:f' },
        }),
        [],
      ],
      [
        'a rise that fills the server of one caller',
        degraded('dependency:db', 'time', {
          before: { '': took(100, 50) },
          now: { '': took(300, 200) },
          scope: { label: 'caller', value: 'call:f' },
        }),
        ['arrivals → traffic-surged: dependency:db 1 upward'],
      ],
      ...[0.8, 1].map(
        (overallShare): Case => [
          `failures of a child, only if few of the slow ${overallShare} succeed`,
          call(
            'time',
            { '': took(100, 500, { failures: 70 }), [DB]: took(100, 20, { failures: 70 }) },
            { overallShare },
          ),
          [
            'arrivals → traffic-surged: call:f 1 upward',
            ...(overallShare < 1 ? ['failures → failed: call:f 0.87'] : []),
          ],
        ],
      ),
      [
        'more children',
        call('time', { '': took(100, 500), [DB]: took(2_100, 20) }),
        ['children → repeated: call:f 1'],
      ],
      [
        'retries and their pauses',
        call('time', { '': took(100, 180), [DB]: took(120, 20, { failures: 20 }) }),
        ['children → failed: dependency:db 0.43', 'arrivals → traffic-surged: call:f 0.95 upward'],
      ],
      ...(
        [
          ['pauses, if only the operations that retry are slow', 0.7, 1],
          ['pauses, if nearly all operations retry', 1, 1, 90],
          ['no pauses, if the operations without a retry are slow too', 1, 0.07],
        ] as const
      ).map(
        ([title, overallShare, share, retries = 70]): Case => [
          title,
          call(
            'time',
            { '': took(100, 300), [DB]: took(100 + retries, 20, { failures: 120 }) },
            { overallShare },
          ),
          [
            `children → failed: dependency:db ${share}`,
            `arrivals → traffic-surged: call:f ${(1_000 - retries) / 1_000} upward`,
          ],
        ],
      ),
      [
        'a slower callee, and what that calls',
        degraded('call:f', 'time', {
          before: { '': took(100, 100), '>call:g': took(100, 20) },
          now: { '': took(100, 500), '>call:g': took(100, 420) },
        }),
        ['children → delayed: call:g 1', 'past callees → nested-delayed:call:g 1'],
      ],
      [
        'only its own code, if nested time is left out',
        call('own_time', { '': took(100, 500), [DB]: took(100, 320) }),
        ['arrivals → traffic-surged: call:f 1 upward'],
      ],
      [
        'the pauses before retries, although failures take less time',
        call('own_time', { '': took(100, 120), [DB]: took(160, 2, { failures: 60 }) }),
        ['children → failed: dependency:db 1', 'arrivals → traffic-surged: call:f 1 upward'],
      ],
      [
        'the whole time of work without a past',
        call('time', { '': took(100, 500), [DB]: took(100, 400) }, { before: {} }),
        ['children → delayed: dependency:db 0.8'],
      ],
      [
        'failures that are a twentieth',
        degraded('cache:c read', 'time', {
          before: { read: took(100, 1) },
          now: { read: took(100, 9, { failures: 5 }) },
          overallShare: 0.1,
        }),
        [
          'arrivals → traffic-surged:read cache:c 1 upward',
          'misses → missed:read cache:c 1',
          'failures → failed:read cache:c 0.5',
        ],
      ],
      [
        'fewer failures, as timeouts',
        call(
          'time',
          { '': took(100, 500, { failures: 4 }), [DB]: took(100, 420) },
          { levels: { now: 0.05, beyond: 900 } },
        ),
        ['children → delayed: dependency:db 1', 'failures → timed-out: call:f 0.8'],
      ],
      [
        'the waits of a run',
        degraded('run:w', 'time', {
          before: RUNS,
          now: { start: took(200, 0), '': took(100, 500), 'open|a worker': open(4) },
        }),
        [
          'children → delayed: run:w 1',
          'awaited → awaited:a worker 1',
          'starts → traffic-surged:send message:workflow.w 1 upward',
        ],
      ],
      [
        'the retries of a step',
        degraded('run:w', 'time', {
          before: RUNS,
          now: { ...RUNS, '': took(100, 500), "open|a retry of step 'pay'": open(4) },
        }),
        [
          'children → delayed: run:w 1',
          "awaited → awaited:a retry of step 'pay' 1",
          'retries → failed:handle step:w/pay 1',
        ],
      ],
      [
        'the load on a pool',
        pool('acquire', 'time', { 'hold|call:f': took(100, 80), acquire: took(200, 90) }),
        [
          'load → delayed:hold dependency:db 0.67',
          'load → traffic-surged:acquire dependency:db 0.33 upward',
        ],
      ],
      ['nothing, for an idle pool', pool('acquire', 'time', { acquire: took(200, 90) }), []],
      [
        'the holder of a connection',
        pool('hold', 'time', { 'hold|call:f': took(100, 80) }),
        [
          'arrivals → traffic-surged:acquire dependency:db 1 upward',
          'holder → delayed-by-child: call:f 1 upward',
        ],
      ],
    ],
  ],
  [
    'failures',
    [
      [
        'a failing child',
        call('failures', {
          '': took(100, 100, { failures: 40 }),
          [DB]: took(100, 20, { failures: 30 }),
        }),
        ['children → failed: dependency:db 0.75'],
      ],
      [
        'a callee whose retries fail too',
        degraded('call:f', 'failures', {
          before: { '': took(100, 100), '>call:g': took(70, 20) },
          now: {
            '': took(100, 100, { failures: 70 }),
            '>call:g': took(140, 20, { failures: 140, repeats: 70 }),
          },
        }),
        ['children → failed: call:g 1', 'past callees → nested-failing:call:g 1'],
      ],
      [
        'a child, although its callers have given it up too',
        call('failures', {
          '': took(100, 100, { failures: 98, abandoned: 49 }),
          [DB]: took(170, 20, { failures: 119, tolerated: 21 }),
        }),
        ['children → failed: dependency:db 1'],
      ],
      [
        'the child in which it runs out of time',
        call('failures', { '': took(100, 200, { failures: 40 }), [DB]: took(100, 150) }, TIMEOUT),
        ['children → delayed: dependency:db 0.75', 'own → delayed: call:f 1'],
      ],
      [
        'nothing, if it times out without being slower',
        call('failures', { '': took(100, 199, { failures: 40 }), [DB]: took(100, 150) }, TIMEOUT),
        [],
      ],
      [
        'a sudden wait that it gives up',
        call('failures', { '': took(100, 300, { failures: 40 }), [DB]: took(100, 320) }),
        ['waits → delayed: dependency:db 1'],
      ],
      [
        'a call that it gives up, and whose time ends there',
        degraded('call:f', 'failures', {
          before: { '': took(100, 100), '>call:g': took(100, 20) },
          now: {
            '': took(100, 500, { failures: 40 }),
            '>call:g': took(100, 400, { failures: 40, abandoned: 40 }),
          },
        }),
        ['waits → delayed: call:g 0.8'],
      ],
      [
        'no sudden wait that it sits out',
        call('failures', { '': took(100, 300, { failures: 40 }), [DB]: took(100, 280) }),
        [],
      ],
      [
        'no wait that is older',
        call(
          'failures',
          { '': took(100, 300, { failures: 40 }), [DB]: took(100, 320) },
          { lately: { '': took(100, 161) } },
        ),
        [],
      ],
      [
        'sudden load, less the failing children',
        call('failures', {
          '': took(150, 100, { failures: 40 }),
          [DB]: took(150, 20, { failures: 10 }),
        }),
        ['children → failed: dependency:db 0.25', 'arrivals → traffic-surged: call:f 0.75 upward'],
      ],
      [
        'older load that slows it',
        call(
          'failures',
          { '': took(150, 141, { failures: 40 }) },
          { lately: { '': took(150, 141) } },
        ),
        ['arrivals → traffic-surged: call:f 1 upward'],
      ],
      [
        'no older load that it bears',
        call(
          'failures',
          { '': took(150, 100, { failures: 40 }) },
          { lately: { '': took(150, 100) } },
        ),
        [],
      ],
      ['no small rise', call('failures', { '': took(140, 141, { failures: 40 }) }), []],
      [
        'no load, for a handler',
        queue('handle', 'failures', { handle: took(200, 50, { failures: 80 }) }),
        [],
      ],
      [
        'no slowness, for a few unanswered deliveries',
        queue(
          'handle',
          'failures',
          { handle: took(100, 900) },
          { isConsumerSilent: true, levels: { now: 0.04 } },
        ),
        [],
      ],
      [
        'slowness, for more of them',
        queue(
          'handle',
          'failures',
          { handle: took(100, 900) },
          { isConsumerSilent: true, levels: { now: 0.05 } },
        ),
        ['own → delayed:handle message:q 1'],
      ],
      [
        'the line at a pool',
        pool('acquire', 'failures', {
          acquire: took(100, 900, { failures: 40 }),
          'hold|call:f': took(100, 80),
          open: open(5),
        }),
        ['load → delayed:hold dependency:db 1', 'backlog → delayed:acquire dependency:db 1'],
      ],
    ],
  ],
  [
    'lost work',
    [
      [
        'callers that give up sooner',
        call(
          'abandoned',
          { ...USUAL, '': took(100, 139) },
          among('caller', { 'call:g': 0.7, web: 0.3 }),
        ),
        ['impatience → failed: call:g 0.7 upward joint'],
      ],
      [
        'its load, if it is slower',
        call('abandoned', { ...USUAL, '': took(100, 145) }, among('caller', { 'call:g': 1 })),
        ['load → delayed: call:f 1'],
      ],
      [
        'a backlog',
        queue('send', 'refused', { open: open(21) }, { before: { ...QUEUE, open: open(10) } }),
        ['backlog → delayed:handle message:q 1'],
      ],
      [
        'no usual backlog',
        queue('send', 'refused', { open: open(20) }, { before: { ...QUEUE, open: open(10) } }),
        [],
      ],
      [
        'the backlog of an overloaded function',
        call('refused', { ...USUAL, open: open(9) }),
        ['backlog → delayed: call:f 1'],
      ],
      [
        'no backlog, for other refusals',
        call('refused', { ...USUAL, open: open(9) }, { error: 'forbidden' }),
        [],
      ],
    ],
  ],
  [
    'open work',
    [
      [
        'the factors of the load',
        queue(
          'open',
          'age',
          {
            send: took(200, 1, { bytes: 4_000 }),
            handle: took(100, 200, { failures: 50 }),
            [DB]: took(100, 150),
          },
          reading(20, 'a consumer'),
        ),
        [
          'awaited → awaited:a consumer 1',
          'children → delayed: dependency:db 0.75',
          'load → traffic-surged:send message:q 0.25 upward',
          'load → failed:handle message:q 0.25',
          'load → delayed:handle message:q 0.25',
          'load → grown:send message:q 0.25',
        ],
      ],
      [
        'no child, if the handlers are no busier',
        queue('open', 'age', { handle: took(100, 139), [DB]: took(100, 100) }, reading(20)),
        [],
      ],
      [
        'the failed deliveries of messages that wait for a retry, however few they are',
        queue('open', 'age', { handle: took(100, 100, { failures: 10 }) }, reading(20, 'a retry')),
        ['awaited → awaited:a retry 1', 'retries → failed:handle message:q 1'],
      ],
      [
        'the workers and the starts',
        runs('a worker', 200),
        [
          'awaited → awaited:a worker 1',
          'load → delayed:handle message:workflow.w 1',
          'attempts → failed:handle message:workflow.w 1',
          'starts → traffic-surged:send message:workflow.w 1 upward',
        ],
      ],
      [
        'the senders of a signal',
        runs("signal 'paid'", 200, {
          signalSenders: [{ labels: { caller: 'call:g' }, weight: 1 }],
        }),
        ["awaited → awaited:signal 'paid' 1", 'signals → output-stopped:call:g 1'],
      ],
      [
        'no worker, if runs ignore a signal',
        runs('a worker', 100, { ignoredSignal: 'payed' }),
        ['awaited → awaited:a worker 1'],
      ],
    ],
  ],
  [
    'traffic and sizes',
    [
      [
        'larger children and sends',
        queue('handle', 'bytes', {
          send: took(100, 1, { bytes: 3_000 }),
          handle: took(100, 100, { bytes: 5_000 }),
          [DB]: took(100, 1, { bytes: 1_000 }),
        }),
        ['children → grown: dependency:db 0.25', 'arrivals → grown:send message:q 0.5'],
      ],
      [
        'more sends',
        queue('handle', 'surged', { send: took(200, 1), handle: took(500, 100) }),
        ['arrivals → traffic-surged:send message:q 0.25'],
      ],
      [
        'the starts of runs',
        degraded('run:w', 'surged', {
          before: RUNS,
          now: { start: took(300, 0), '': took(300, 100) },
        }),
        ['arrivals → traffic-surged:send message:workflow.w 1'],
      ],
      [
        'senders and retries',
        call('surged', { '': took(300, 100, { failures: 160 }) }, among('caller', { 'call:g': 1 })),
        ['callers → output-surged:call:g 1', 'retries → failed: call:f 0.8'],
      ],
      [
        'no retries, if more succeeds',
        call('surged', { '': took(300, 100, { failures: 159 }) }),
        [],
      ],
      [
        'fewer sends, and messages that pile up',
        queue('handle', 'stopped', { send: took(40, 1), handle: took(20, 100) }),
        [
          'arrivals → traffic-stopped:send message:q 0.75',
          'piling → delayed:handle message:q 0.25',
        ],
      ],
      [
        'a hanging child',
        call('stopped', { open: open(5), [`${DB} open`]: open(4) }),
        ['children → delayed: dependency:db 0.8', 'own → delayed: call:f 1'],
      ],
      [
        'the runs of a step',
        degraded('step:w/pay handle', 'stopped', { before: QUEUE }),
        [
          'arrivals → output-stopped:message:workflow.w 1',
          'runs → output-stopped:run:w 1',
          'held runs → delayed: run:w 1',
        ],
      ],
      [
        'the runs of a workflow that pile up',
        degraded('message:workflow.w handle', 'stopped', {
          before: QUEUE,
          now: { send: QUEUE.send },
        }),
        ['piling → delayed: run:w 1'],
      ],
      [
        'the program that used to send',
        queue('send', 'stopped', { send: {} }, among('program', { web: 1 })),
        ['refusals → turned-away:web 1', 'connections → unsteady:web 1', 'programs → quiet:web 1'],
      ],
      [
        'the program of a connection',
        degraded('connection:web', 'stopped'),
        ['refusals → turned-away:web 1', 'connections → unsteady:web 1', 'programs → quiet:web 1'],
      ],
      [
        'the callers of a route, and outside clients',
        degraded('route:/a', 'stopped', among('caller', { 'call:g': 0.7 })),
        ['callers → output-stopped:call:g 0.7', 'programs → quiet:(http) 0.3'],
      ],
    ],
  ],
])('%s', (_, cases) => {
  it.each(cases)('is put down to %s', (_, degradation, steps) => {
    // Each slowdown also has these three, with the share of the step 'arrivals'.
    const shown = stepsOf(degradation).filter(
      ({ of = '' }) => !['size', 'sizes', 'blocking'].includes(of),
    )
    expect(shown.map(stepText)).toEqual(steps)
  })
})

it('says how much a cause must explain', () => {
  const casesOf = (one: Degradation, of: string) =>
    stepsOf(one).find((step) => step.of === of)?.cases
  const callee = {
    before: { '': took(100, 100), '>call:g': took(100, 20) },
    now: { '': took(100, 500), '>call:g': took(100, 320) },
  }
  expect(casesOf(degraded('call:f', 'time', callee), 'blocking')).toEqual({ blockedMs: 100 })
  expect(casesOf(degraded('call:f', 'time', callee), 'past callees')).toEqual({ perSecond: 3 })
  const step = degraded('step:w/pay handle', 'stopped', { before: QUEUE })
  expect(casesOf(step, 'held runs')).toEqual({ open: 100, perSecond: 10 })
  const sends = { ...among('program', { web: 1 }), levels: { now: 2, usual: 8 } }
  expect(casesOf(queue('send', 'stopped', {}, sends), 'refusals')).toEqual({ share: 0.75 })
})

const ON_N = among('node', { n: 0.8, unknown: 0.2 })
const PLACES = { clusterId: 'eu', nodeIdOf: (name: string) => (name === 'n' ? 'id' : undefined) }

it.each<Case>([
  ['a slow function', degraded('call:f', 'time', ON_N), ['stalls by node → stalled:id 0.8 joint']],
  [
    'a slow caller',
    degraded('call:f', 'time', { ...among('entry', { n: 1 }), isNested: true }),
    ['stalls by entry → stalled:id 1 joint', 'cuts by entry → cut:id 1 joint'],
  ],
  [
    'slow forwards',
    degraded('call:f forward', 'time', ON_N),
    ['stalls by node → stalled:id 0.8 joint', 'cuts by node → cut:id 0.8 joint'],
  ],
  [
    'an error of its own',
    degraded('message:q handle', 'failures', { ...ON_N, error: 'RangeError' }),
    ['stalls by node → stalled:id 0.8 joint'],
  ],
  [
    'a timeout outside the fabric',
    call('failures', USUAL, { ...ON_N, ...TIMEOUT }),
    [
      'stalls by node → stalled:id 0.8 joint',
      'limits by node → limit:id 0.8 joint',
      'cuts by node → cut:id 0.8 joint',
    ],
  ],
  [
    'a timeout in the fabric',
    call('failures', { '>call:g': took(1, 1) }, { ...ON_N, ...TIMEOUT }),
    [
      'stalls by node → stalled:id 0.8 joint',
      'limits by node → limit:id 0.8 joint',
      'losses by node → peer:id 0.8 joint',
    ],
  ],
  [
    'a refused request',
    degraded('dependency:db', 'failures', { ...ON_N, error: 'ECONNREFUSED' }),
    [
      'stalls by node → stalled:id 0.8 joint',
      'limits by node → limit:id 0.8 joint',
      'cuts by node → cut:id 0.8 joint',
    ],
  ],
  [
    'a lack of descriptors',
    degraded('dependency:db', 'failures', { ...ON_N, error: 'EMFILE' }),
    [
      'stalls by node → stalled:id 0.8 joint',
      'limits by node → limit:id 0.8 joint',
      'losses by node → peer:id 0.8 joint',
    ],
  ],
  [
    'refused sends',
    degraded('message:q send', 'refused', ON_N),
    [
      'database → slow-database:eu 1',
      'storage by node → storage:id 0.8 joint',
      'slow storage by node → slow-storage:id 0.8 joint',
      'stalls by node → stalled:id 0.8 joint',
      'limits by node → limit:id 0.8 joint',
      'losses by node → peer:id 0.8 joint',
      'peers by node → waiting:id 0.8 joint',
    ],
  ],
  [
    'slow storage',
    degraded('storage:put', 'time', ON_N),
    [
      'database → slow-database:eu 1',
      'storage by node → storage:id 0.8 joint',
      'stalls by node → stalled:id 0.8 joint',
      'cuts by node → cut:id 0.8 joint',
    ],
  ],
  [
    'a slow handler',
    queue(
      'handle',
      'time',
      { handle: took(100, 500), [DB]: took(100, 100) },
      { contributions: [{ labels: { node: 'n', release: 'r2' }, weight: 0.8 }] },
    ),
    [
      'database → slow-database:eu 0.75',
      'storage by node → storage:id 0.8 joint',
      'slow storage by node → slow-storage:id 0.6 joint',
      'stalls by node → stalled:id 0.8 joint',
      'cuts by node → cut:id 0.8 joint',
      'releases → blocking:r2 0.8',
    ],
  ],
  ['a surge', degraded('message:q send', 'surged', ON_N), []],
  [
    'a surge that has no caller',
    degraded('call:f', 'surged', {
      contributions: [
        { labels: { entry: 'n' }, weight: 0.7 },
        { labels: { entry: 'n', caller: 'call:g' }, weight: 0.3 },
      ],
    }),
    ['orphans → orphans:id call:f 0.7'],
  ],
  [
    'a surge at a server',
    degraded('dependency:db', 'surged', among('node', { n: 1 })),
    ['orphans → orphans:id dependency:db 1'],
  ],
  ['larger messages', degraded('message:q send', 'bytes', ON_N), []],
])('suspects only the faults of a node that can lead to %s', (_, degradation, steps) => {
  expect(byNodes(degradation, effectOf(degradation), PLACES).map(stepText)).toEqual(steps)
})

it('needs slower statements for a handler with fewer steps', () => {
  const delayOf = (steps: number) => {
    const lines = (ms: number) => ({
      handle: took(100, ms),
      '>step:w/a handle': took(100 * steps, 1),
    })
    const one = queue('handle', 'time', lines(500), { before: lines(100) })
    return byNodes(one, 'slow', PLACES).find(({ of }) => of === 'database')?.delayMs
  }
  expect([delayOf(2), delayOf(6)]).toEqual([500, 250])
})

it('looks for leads on three nodes, if work is slow or times out', () => {
  const leads = (one: Degradation) => suspectsAt([...'abcd'], one).map(faultText)
  expect(leads(degraded('call:f', 'time'))).toHaveLength(6)
  expect(leads(degraded('message:q handle', 'abandoned'))).toContain('suspected:restarting:c')
  expect(leads(degraded('call:f', 'refused'))).toEqual([])
})
