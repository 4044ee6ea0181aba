import { expect, it } from 'vitest'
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
import { UNKNOWN_QUEUE_TEXT } from '../../../core/wire/index.ts'
import type { Degradation } from '../detectors/degradation.ts'
import { casesOf } from './affected-cases.ts'
import { type FaultContext, statedFaults } from './stated-faults.ts'
import { stepsOf } from './steps.ts'

const CONTEXT: FaultContext = {
  ...{ clusterId: 'eu', nodes: ['n'], nodeIdOf: (name) => name },
  ...{ isOwnDatabase: false, similarTopic: undefined, hasSurged: false },
}
const stated = (one: Degradation, context: Partial<FaultContext> = {}) =>
  statedFaults(one, stepsOf(one), { ...CONTEXT, ...context })
const DB = '>dependency:db'
const before = { '': took(100, 100), [DB]: took(100, 20) }
const WEB = among('program', { web: 1 })
const OF_G = among('caller', { 'call:g': 1 })
const RELEASE: Traits = { scope: { label: 'release', value: 'r2' } }

it.each<[string, Degradation, string, Partial<FaultContext>?]>([
  [
    'a slow function',
    degraded('call:f', 'time', { ...OF_G, scope: { label: 'node', value: 'n' } }),
    'delayed: call:f, nested-delayed:call:g ← calls:f',
  ],
  [
    'a slow release',
    degraded('call:f', 'time', RELEASE),
    'delayed: call:f, traced-slow:f ← calls:f',
  ],
  [
    'a slow child',
    degraded('call:f', 'time', { before, now: { '': took(100, 500), [DB]: took(100, 220) } }),
    'delayed: call:f, delayed-by-child: call:f, traced-slow:f ← calls:f',
  ],
  [
    'more children',
    degraded('call:f', 'time', { before, now: { '': took(100, 500), [DB]: took(2_100, 20) } }),
    'delayed: call:f, repeated: call:f, delayed-by-child: call:f, output-surged:call:f, traced-slow:f ← calls:f',
  ],
  [
    'slow code beside a failing child',
    degraded('call:f', 'time', {
      ...{ before, overallShare: 1 },
      now: { '': took(100, 500, { failures: 60 }), [DB]: took(100, 20, { failures: 60 }) },
    }),
    'delayed: call:f, output-stopped:call:f ←',
  ],
  [
    'slow code beside a slow child',
    degraded('call:f', 'own_time'),
    'delayed-by-itself: call:f ← calls:f',
    { isDivided: true },
  ],
  ['a bug beside a failing child', degraded('call:f', 'failures', { isOwnPart: true }), '←'],
  ...[140, 141].map((count): [string, Degradation, string] => [
    `${count} requests that are given up, after 100 that were not`,
    degraded('route:/a', 'abandoned', { before, now: { '': took(count, 100) } }),
    `delayed: route:/a, failed: route:/a${count > 140 ? ', orphans:n dependency:db' : ''} ←`,
  ]),
  [
    'failures under load',
    degraded('call:f', 'failures', { ...OF_G, error: 'TimeoutError' }),
    'failed: call:f, timed-out: call:f, traced-failing:f, nested-failing:call:g ← calls:f',
    { hasSurged: true },
  ],
  [
    'half as many successes, twice the traffic',
    degraded('route:/a', 'failures', { before, now: { '': took(200, 100, { failures: 150 }) } }),
    'failed: route:/a ←',
  ],
  [
    'fewer successes, more traffic',
    degraded('route:/a', 'failures', { before, now: { '': took(201, 100, { failures: 152 }) } }),
    'failed: route:/a, output-stopped:route:/a, output-surged:route:/a ←',
  ],
  [
    'retries',
    degraded('route:/a', 'failures', {
      before,
      now: { ...before, [DB]: took(150, 20, { repeats: 50 }) },
    }),
    'failed: route:/a, output-surged:route:/a ←',
  ],
  [
    'a slowdown that its retries do not account for',
    degraded('route:/a', 'time', {
      before,
      now: { '': took(100, 900), [DB]: took(150, 540, { repeats: 50 }) },
    }),
    'delayed: route:/a, delayed-by-child: route:/a ←',
  ],
  [
    'a loop',
    degraded('message:q open', 'age', {
      before: { handle: took(100, 10), [DB]: took(100, 2) },
      now: { 'open|their handler': open(20), [DB]: took(90_000, 2) },
      ...reading(20, 'their handler'),
    }),
    "delayed:handle message:q, output-stopped:message:q, handler-slow:eu/q, awaited:job of queue 'q', delayed:handle message:q, repeated:handle message:q, output-surged:message:q, delayed:handle message:q ← consumers:eu/q, backlog:eu/q, divided:eu/q",
  ],
  [
    'a deadline of some callers',
    degraded('call:f', 'abandoned', { scope: { label: 'caller', value: 'call:g' } }),
    'delayed: call:f, failed: call:f, deadline:f, traced-slow:f ←',
  ],
  [
    'calls that are given up',
    degraded('call:f', 'abandoned'),
    'delayed: call:f, failed: call:f ← calls:f',
  ],
  [
    'a caller that has stopped',
    degraded('call:f', 'stopped', {
      before,
      now: before,
      scope: { label: 'caller', value: 'call:g' },
    }),
    'traffic-stopped: call:f, output-stopped:call:f ← calls:f',
  ],
  [
    'a surge',
    degraded('call:f', 'surged', { before, now: before, ...RELEASE }),
    'traffic-surged: call:f, output-surged:call:f ←',
  ],
  ['larger answers', degraded('call:f', 'bytes'), 'grown: call:f ←'],
  ['larger messages', degraded('message:q send', 'bytes'), 'grown:send message:q ←'],
  [
    'the refusals of a route',
    degraded('route:/a', 'refused', WEB),
    'refusing: route:/a, work-refused:web ←',
  ],
  [
    'a refused token',
    degraded('dependency:db', 'failures', { error: 'HTTP 401' }),
    'failed: dependency:db ← statements:eu, token-refused:eu',
    { isOwnDatabase: true },
  ],
  [
    'a handler that mostly fails',
    degraded('message:q handle', 'failures', { ...OF_G, overallShare: 0.5, ...RELEASE }),
    "failed:handle message:q, handler-failing:eu/q, retrying:eu/q, awaited:job of queue 'q' ← consumers:eu/q, divided:eu/q",
  ],
  [
    'a lost consumer',
    degraded('message:q handle', 'failures', {
      ...WEB,
      overallShare: 0.49,
      isConsumerSilent: true,
    }),
    "failed:handle message:q, timed-out:handle message:q, awaited:job of queue 'q', consumer-lost:web ← consumers:eu/q, divided:eu/q",
  ],
  [
    'a slow step',
    degraded('step:w/pay handle', 'time', RELEASE),
    "delayed:handle step:w/pay, handler-slow:eu/workflow.w, awaited:workflow 'w' ←",
  ],
  [
    'a backlog',
    degraded('message:q open', 'age', reading(20)),
    "delayed:handle message:q, awaited:job of queue 'q' ← consumers:eu/q, backlog:eu/q, divided:eu/q",
  ],
  [
    'sends to an unknown queue',
    degraded('message:q send', 'refused', { error: UNKNOWN_QUEUE_TEXT }),
    'failed:send message:q ← sends-refused:q, catalog:n, consumers:eu/q, backlog:eu/q, divided:eu/q',
  ],
  [
    'sends that have stopped',
    degraded('message:q send', 'stopped'),
    'traffic-stopped:send message:q ← unheard:send message:q, sends-refused:q, consumers:eu/q, backlog:eu/q, divided:eu/q',
  ],
  [
    'failing runs',
    degraded('run:w', 'failures', RELEASE),
    'failed: run:w ← consumers:eu/workflow.w',
  ],
  [
    'an ignored signal',
    degraded('run:w open', 'age', { ...reading(20), ignoredSignal: 'payed' }),
    "delayed: run:w, awaited:workflow 'w' ←",
  ],
  [
    'a mistyped topic',
    degraded('publication:t publish', 'unheard'),
    'unheard: publication:u, unheard: publication:t ← undelivered:t',
    { similarTopic: 'u' },
  ],
  [
    'a quiet topic',
    degraded('publication:t publish', 'stopped'),
    'traffic-stopped:publish publication:t ← unheard: publication:t',
  ],
  [
    'slow storage',
    degraded('storage:put', 'time'),
    'delayed: storage:put, slow-storage:n ← strained:eu',
  ],
  [
    'storage with an error of its own',
    degraded('storage:put', 'failures', { error: 'RangeError' }),
    'failed: storage:put, slow-storage:n ←',
  ],
  [
    'a busy lock',
    degraded('lock:l acquire', 'wait'),
    'delayed:acquire lock:l ← lock-kept:l, leaderless:eu',
  ],
  [
    'evictions',
    degraded('cache:c read', 'loads', { reason: 'evicted' }),
    'missed:read cache:c, missing:n ← evicting:n',
  ],
  [
    'broken connections',
    degraded('connection:web', 'failures'),
    'failed: connection:web, unsteady:web ← consumer-lost:web, turned-away:web',
  ],
  [
    'refused work on a connection',
    degraded('connection:web', 'refused'),
    'failed: connection:web, work-refused:web ←',
  ],
  [
    'reconnections',
    degraded('connection:web reconnect', 'surged'),
    'traffic-surged:reconnect connection:web, unsteady:web ← consumer-lost:web, turned-away:web',
  ],
  [
    'refused requests',
    degraded('admission:requests', 'refused', WEB),
    'failed: admission:requests, turned-away:web ← program-limit:web, work-refused:web',
  ],
  [
    'refused logins',
    degraded('admission:logins', 'refused', WEB),
    'failed: admission:logins, turned-away:web ← program-limit:web',
  ],
  ['an old transaction', degraded('database:d transactions', 'age'), 'vacuum:eu ←'],
  ['dead rows', degraded('database:d dead_rows', 'amount'), 'strained:eu ←'],
  [
    'waits for locks',
    degraded('database:d lock_waits', 'age'),
    'strained:eu, slow-database:eu ← unusable:eu',
  ],
  ['contention', degraded('database:d contention', 'amount'), '←'],
  ['a full database', degraded('database:d connections', 'full'), 'strained:eu, refusing:eu ←'],
  [
    'slow statements',
    degraded('database:d', 'time'),
    'slow-database:eu, slow-storage:n ← storage:n, strained:eu',
  ],
  [
    'a blocked event loop',
    degraded('resource:loop', 'time', among('release', { r2: 1 })),
    'stalled:n, blocking:r2 ←',
  ],
  ['open sockets', degraded('resource:sockets', 'amount'), '← short:n sockets'],
  ['a growing heap', degraded('resource:heap', 'memory'), 'leak:n ←'],
  ['growing memory', degraded('resource:memory', 'memory'), 'leak:n ← leak:n'],
])('states what is caused by %s, and what would explain that', (_, degradation, links, context) => {
  const { causes = [], effects = [] } = stated(degradation, context)
  const texts = [causes, effects].map((all) =>
    all
      .map(faultText)
      .filter((one) => !one.startsWith('suspected'))
      .join(', '),
  )
  expect(texts.join(' ← ').trim()).toBe(links)
})

const SLOWEST = { affectedMs: { now: 900, usual: 100 } }
const QUEUE = { send: took(100, 1), handle: took(100, 100) }

it.each<[string, Degradation, object]>([
  [
    'slow calls',
    degraded('call:f', 'time', { before, now: { '': took(30, 500) }, ...SLOWEST }),
    {
      cases: {
        wait: '',
        ending: 'slow',
        kind: 'call',
        perSecond: 3,
        lost: { ms: 900, addedMs: 800, share: 0.4, isLine: false },
      },
      delayMs: 400,
      explainsCases: { perSecond: 4 },
    },
  ],
  [
    'errors',
    degraded('step:w/pay handle', 'failures', { error: 'RangeError', ...SLOWEST }),
    {
      cases: {
        ending: 'error',
        share: 0.4,
        step: 'pay',
        kind: 'step',
        error: 'RangeError',
        perSecond: 0,
        lost: { ms: 1000, addedMs: 1000, share: 0.4 },
      },
      delayMs: 1000,
      explainsCases: { perSecond: 4, total: 120 },
    },
  ],
  [
    'timeouts',
    degraded('route:/a', 'failures', { error: 'TimeoutError', ...SLOWEST }),
    {
      cases: {
        ending: 'timeout',
        share: 0.4,
        kind: 'route',
        error: 'TimeoutError',
        perSecond: 0,
        lost: { ms: 1100, addedMs: 1000, share: 0.4, isLine: false },
      },
      delayMs: 1000,
      explainsCases: { perSecond: 4, total: 120 },
    },
  ],
  [
    'failed forwards',
    degraded('call:f forward', 'failures', { error: 'RangeError' }),
    {
      cases: { kind: 'call', error: 'RangeError', perSecond: 0, lost: { ms: 1000, addedMs: 1000 } },
      delayMs: 1000,
      explainsCases: { perSecond: 4, total: 120 },
    },
  ],
  [
    'stopped calls',
    degraded('call:f', 'stopped', { before: { '': took(100, 400) }, now: { '': took(25, 400) } }),
    {
      cases: {
        wait: '',
        kind: 'call',
        perSecond: 2.5,
        open: 3,
        lost: { ms: 10000, addedMs: 10000 },
      },
      delayMs: 10000,
      explainsCases: { perSecond: 4 },
    },
  ],
  [
    'expired messages',
    degraded('message:q handle', 'expired'),
    {
      cases: { ending: 'slow', kind: 'message', perSecond: 0, lost: { ms: 1000, addedMs: 1000 } },
      delayMs: 1000,
      explainsCases: { perSecond: 4 },
    },
  ],
  [
    'a wait in a queue',
    degraded('message:q handle', 'wait', { levels: { now: 300, usual: 100 }, ...SLOWEST }),
    {
      cases: {
        ending: 'slow',
        kind: 'message',
        perSecond: 0,
        lost: { ms: 900, addedMs: 800, share: 0.4, isLine: true },
      },
      delayMs: 0,
      explainsCases: { perSecond: 4 },
    },
  ],
  [
    'a few slow deliveries',
    degraded('message:q handle', 'time', {
      before: QUEUE,
      now: { ...QUEUE, handle: took(100, 130) },
      overallShare: 0.49,
    }),
    {
      cases: {
        wait: '',
        ending: 'slow',
        kind: 'message',
        perSecond: 4,
        lost: { ms: 400, addedMs: 400 },
      },
      delayMs: 400,
      explainsCases: { perSecond: 4, open: 0.3 },
    },
  ],
  [
    'most deliveries',
    degraded('message:q handle', 'time', {
      before: QUEUE,
      now: { ...QUEUE, handle: took(100, 130) },
      overallShare: 0.5,
    }),
    {
      cases: {
        wait: '',
        ending: 'slow',
        kind: 'message',
        perSecond: 4,
        lost: { ms: 400, addedMs: 400 },
      },
      delayMs: 400,
      explainsCases: { perSecond: 4 },
    },
  ],
  [
    'a few failed deliveries',
    degraded('message:q handle', 'failures', {
      before: QUEUE,
      now: { ...QUEUE, handle: took(100, 100, { failures: 9 }) },
      overallShare: 0.1,
    }),
    {
      cases: { kind: 'message', perSecond: 4, lost: { ms: 1000, addedMs: 1000 } },
      delayMs: 1000,
      explainsCases: { perSecond: 4, open: 120, total: 120 },
    },
  ],
  [
    'retries that are the load',
    degraded('message:q handle', 'failures', {
      before: QUEUE,
      now: { ...QUEUE, handle: took(100, 100, { failures: 40 }) },
      overallShare: 0.4,
    }),
    {
      cases: { kind: 'message', perSecond: 4, lost: { ms: 1000, addedMs: 1000 } },
      delayMs: 1000,
      explainsCases: { perSecond: 4, total: 120 },
    },
  ],
  [
    'waiting runs',
    degraded('run:w open', 'age', {
      before: { 'open|a worker': open(5) },
      lately: { 'open|a worker': open(8) },
      ...reading(20, 'a worker'),
    }),
    {
      cases: {
        wait: 'a worker',
        ending: 'slow',
        kind: 'run',
        perSecond: 0,
        open: 15,
        lost: { ms: 30000, addedMs: 30000, isLine: true },
      },
      delayMs: 1000,
      explainsCases: { open: 20, since: 990 },
    },
  ],
  [
    'a line that grew earlier',
    degraded('call:f open', 'age', {
      before: { open: open(5) },
      lately: { open: open(8.1) },
      ...reading(20, undefined, 500),
    }),
    {
      cases: {
        ending: 'slow',
        kind: 'call',
        perSecond: 0,
        open: 15,
        lost: { ms: 1000, addedMs: 1000, isLine: false },
      },
      delayMs: 1000,
      explainsCases: { open: 20, since: 400 },
    },
  ],
  [
    'runs that a limit slows',
    degraded('run:w', 'time', {
      before: { '': took(100, 100) },
      now: { '': took(100, 500), "open|limit 'l'": open(2) },
    }),
    {
      cases: {
        wait: "limit 'l'",
        ending: 'slow',
        kind: 'run',
        perSecond: 4,
        lost: { ms: 400, addedMs: 400 },
      },
      delayMs: 400,
      explainsCases: { perSecond: 4 },
    },
  ],
  [
    'runs that no longer end',
    degraded('run:w', 'stopped', {
      before: { 'open|a timer': open(9) },
      now: { "open|limit 'l'": open(4), 'open|a worker': open(2), 'open|a retry': open(2) },
    }),
    {
      cases: {
        wait: "limit 'l'",
        kind: 'run',
        perSecond: 0,
        open: 0,
        lost: { ms: 10000, addedMs: 10000 },
      },
      delayMs: 10000,
      explainsCases: { perSecond: 4 },
    },
  ],
  [
    'reconnections',
    degraded('connection:web reconnect', 'surged', {
      ...among('node', { a: 0.5, b: 0.5 }),
      levels: { now: 7, usual: 1 },
      before: {},
      now: { reconnect: took(90, 0) },
    }),
    {
      cases: { kind: 'connection', perSecond: 3, lost: { ms: 1000, addedMs: 1000 } },
      delayMs: 1000,
      explainsCases: { perSecond: 4 },
    },
  ],
  [
    'refused logins',
    degraded('admission:logins', 'refused'),
    {
      cases: { ending: 'refused', kind: 'logins', perSecond: 0, lost: { ms: 1000, addedMs: 1000 } },
      delayMs: 1000,
      explainsCases: { perSecond: 4, share: 0.4 },
    },
  ],
  [
    'misses',
    degraded('cache:c read', 'loads', among('node', { a: 0.25, b: 0.75 })),
    {
      cases: { kind: 'cache', perSecond: 0, lost: { ms: 1000, addedMs: 1000 } },
      delayMs: 1000,
      explainsCases: { countAtAnyNode: 900 },
    },
  ],
  [
    'slow storage',
    degraded('storage:put', 'time'),
    {
      cases: { ending: 'slow', kind: 'storage', perSecond: 0, lost: { ms: 400, addedMs: 400 } },
      delayMs: 400,
      explainsCases: { endings: ['slow', 'timeout', 'refused'] },
      explainsMs: 4000,
    },
  ],
  [
    'slow statements',
    degraded('database:d', 'time'),
    {
      cases: { ending: 'slow', open: 1.6 },
      delayMs: 400,
      explainsCases: { endings: ['slow', 'timeout', 'refused'] },
      explainsMs: 4000,
    },
  ],
  [
    'failed statements',
    degraded('database:d', 'failures', { error: 'ECONNREFUSED' }),
    { cases: { ending: 'unavailable' } },
  ],
  [
    'waits for locks',
    degraded('database:d lock_waits', 'age', reading(7)),
    { explainsCases: { open: 7 } },
  ],
  [
    'an old transaction',
    degraded('database:d transactions', 'age', reading(1)),
    { explainsCases: { since: 990 } },
  ],
  [
    'dead rows',
    degraded('database:d dead_rows', 'amount'),
    { explainsCases: { endings: ['slow', 'timeout', 'refused'] } },
  ],
  [
    'a full database',
    degraded('database:d connections', 'full'),
    { explainsCases: { endings: ['refused', 'timeout', 'unavailable'] } },
  ],
])('measures %s, and how much they can explain', (_, degradation, sizes) => {
  const { cases, delayMs, explainsCases, explainsMs } = stated(degradation)
  expect(JSON.parse(JSON.stringify({ cases, delayMs, explainsCases, explainsMs }))).toEqual(sizes)
})

it.each<[Degradation, string[]]>([
  [degraded('resource:loop', 'time'), ['undefined → stalled:m 0.5', 'undefined → stalled:n 0.5']],
  [degraded('resource:heap', 'memory'), []],
  [degraded('database:d dead_rows', 'amount'), ['vacuum → vacuum:eu 1']],
  [degraded('call:f', 'time', RELEASE), ['nodes → slow-nodes:m n 1']],
  [degraded('call:f', 'time', { scope: { label: 'caller', value: 'call:g' } }), []],
  [degraded('call:f', 'time', { isNested: true }), []],
  [degraded('lock:l hold', 'time'), []],
  [degraded('dependency:db', 'time'), []],
])('case %#: takes a step to its nodes only if these can be at fault', (degradation, steps) => {
  expect(stated(degradation, { nodes: ['m', 'n'] }).parts?.map(stepText)).toEqual(steps)
})

it('takes the deliveries to a silent consumer for timeouts, whatever their error', () => {
  const silent = degraded('message:q handle', 'failures', { error: 'gone', isConsumerSilent: true })
  expect(casesOf(silent).ending).toBe('timeout')
})
