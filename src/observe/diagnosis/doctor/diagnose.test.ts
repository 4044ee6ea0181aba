import { describe, expect, it } from 'vitest'
import {
  gonePeer,
  NOW,
  sampleLink,
  sampleMesh,
  sampleNode,
  samplePeer,
} from '../../../../test/support/node-facts.ts'
import type {
  AlertFacts,
  FailureFacts,
  FunctionFacts,
  HangingFacts,
  NodeFacts,
  PeerFacts,
  Refusal,
  UnreachableNode,
  WantedFunction,
} from '../../../core/telemetry/index.ts'
import { doctorOf, factsOf, faults, rule } from '../../../core/telemetry/index.ts'
import { diagnose, nodesToAsk } from './diagnose.ts'

const refusal = (fields: Partial<Refusal>): Refusal => ({
  kind: 'call',
  subject: 'quote',
  reason: 'version',
  count: 1,
  first_at: NOW - 10,
  last_at: NOW - 10,
  latest_at: Array(Math.min(3, fields.count ?? 1)).fill(fields.last_at ?? NOW - 10),
  detail: '',
  ...fields,
})
/** The last of them ten seconds ago, one a second. */
const asked = (count: number): Partial<Refusal> => ({
  count,
  first_at: NOW - 9 - count,
  latest_at: [12, 11, 10].slice(-count).map((ago) => NOW - ago),
})
const refusing = (fields: Partial<Refusal>, node: Partial<NodeFacts> = {}) => [
  sampleNode('a', { refusals: [refusal(fields)], ...node }),
]
const hanging = (count: number, node: Partial<NodeFacts> = {}) =>
  refusing(
    { kind: 'timeout', reason: 'expired', count, detail: 'still ran after 30.0 s' },
    { functions: [{ name: 'quote', function_id: 'q', version: '1.0.0', resources: [] }], ...node },
  )
const stuck = (fields: Partial<HangingFacts>, node: Partial<NodeFacts> = {}) => [
  sampleNode('a', {
    hanging: [{ name: 'quote', calls: 7, since: NOW - 8, usual_ms: 20, ...fields }],
    ...node,
  }),
]
const seeing = (peer: PeerFacts, node: Partial<NodeFacts> = {}) => [
  sampleNode('a', { peers: [peer], ...node }),
]
const destination = (fields: Partial<NodeFacts['routes']['destinations'][number]>) => ({
  routes: {
    routes_active: 0,
    rejection_reasons: {},
    destinations: [
      {
        cluster_id: 'gamma',
        nodes: 2,
        routes: 0,
        plan_reason: 'no_fabric_path',
        planned_path: [],
        ...fields,
      },
    ],
  },
})
const keysOf = (standing: 'active' | 'lapsed', pinned: boolean, expires_at: number | null) => ({
  keys: {
    clusters: [
      {
        cluster_id: 'gamma',
        standing,
        pinned,
        keys: [
          {
            key_id: 'k',
            source: 'configured',
            primary: true,
            active: standing === 'active',
            expires_at,
          },
        ],
      },
    ],
  },
})
const dial = (fields: Partial<NonNullable<PeerFacts['dial']>>) => ({
  url: 'b',
  source: 'seed' as const,
  reason: 'backing_off',
  failures: 3,
  successes_total: 0,
  next_at: NOW + 5,
  last_at: NOW - 1,
  last_error: 'refused',
  ...fields,
})
/**
 * Linked, to the last of several processes, each of which came after one that crashed so many
 * seconds ago.
 */
const restarted = (...secondsAgo: readonly number[]) =>
  sampleLink({ crash_restarts_at: secondsAgo.map((ago) => NOW - ago) })
const neverLinked = {
  linked: false,
  link: null,
  listed: false,
  liveness: null,
  clock_offset_seconds: null,
}
const wanted = (fields: Partial<WantedFunction>): WantedFunction => ({
  version_constraint: null,
  resources: [],
  function_id: null,
  target_cluster: null,
  ...fields,
})
/** A node that has the function that is asked for. */
const offering = (fields: Partial<FunctionFacts>): NodeFacts =>
  sampleNode('b', {
    functions: [
      { name: 'quote', function_id: 'quote', version: '1.0.0', resources: [], ...fields },
    ],
  })
const alert = (fields: Partial<AlertFacts>): AlertFacts => ({
  alert_id: 'alpha_error_rate_percent_critical',
  severity: 'critical',
  metric: 'error_rate_percent',
  cluster_id: 'alpha',
  current_value: 12.34,
  threshold_value: 10,
  message: 'Critical error rate in cluster alpha: 12.3%',
  since: NOW - 60,
  ...fields,
})
const ofQuote: Partial<AlertFacts> = {
  contributor: { function: 'quote', last_at: NOW - 2 },
  message: "Critical error rate in cluster alpha: 12.3%: 90 of 100 failures are 'quote': down",
}
const failure = (fields: Partial<FailureFacts>): FailureFacts => ({
  name: 'quote',
  calls: 100,
  failed: 100,
  calls_since: 0,
  callers: 3,
  callers_failed: 3,
  error: 'Error: the database is down',
  since: NOW - 60,
  last_at: NOW - 1,
  ...fields,
})
const failing = (fields: Partial<FailureFacts>, nodeId = 'a') => [
  sampleNode(nodeId, { failures: [failure(fields)] }),
]
const alarmed = (fields: Partial<AlertFacts>, node: Partial<NodeFacts> = {}) => [
  sampleNode('a', { alerts: [alert(fields)], ...node }),
]
const unanswered = (fields: Partial<UnreachableNode>): UnreachableNode => ({
  node_id: 'b',
  monitoring_url: 'http://b',
  reason: 'refused',
  error: 'ECONNREFUSED',
  ...fields,
})

const OUT_OF_HOPS: Partial<Refusal> = {
  kind: 'route',
  subject: 'gamma',
  reason: 'hop_budget_exhausted',
}
/**
 * Linked, to the last of several processes, each of which came after one that said goodbye so many
 * seconds ago.
 */
const stoppedAndStarted = (...secondsAgo: readonly number[]) =>
  sampleLink({ goodbye_restarts_at: secondsAgo.map((ago) => NOW - ago) })

interface Case {
  readonly facts: readonly NodeFacts[]
  readonly unreachable?: readonly UnreachableNode[]
  /** `severity code node subject` of each finding. */
  readonly finds: readonly string[]
}

const CASES: Readonly<Record<string, Case>> = {
  'a healthy mesh': { facts: sampleMesh('a', 'b', 'c'), finds: [] },
  'nobody at all': { facts: [], finds: [] },

  'a node that failure detection found dead': {
    facts: seeing(gonePeer('b', 20)),
    finds: ['critical peer_vanished b b'],
  },
  'a node that has been gone for long': {
    facts: seeing(gonePeer('b', 1_000)),
    finds: ['critical peer_vanished b b'],
  },
  'a link that broke a moment ago': {
    facts: seeing(gonePeer('b', 3, { liveness: 'suspect' })),
    finds: [],
  },
  'a link that broke, and is not back': {
    facts: seeing(gonePeer('b', 6, { liveness: 'suspect' })),
    finds: ['critical peer_vanished b b'],
  },
  'a link that broke a moment ago, and nothing listens there': {
    facts: seeing(gonePeer('b', 1, { liveness: 'suspect' })),
    unreachable: [unanswered({})],
    finds: ['critical peer_vanished b b'],
  },
  'a node that said goodbye': {
    facts: seeing(
      gonePeer('b', 20, { departed: true, liveness: 'left', hidden_reason: 'departed' }),
    ),
    finds: [],
  },
  'a node that said goodbye, and is asked all the same': {
    facts: seeing(gonePeer('b', 20, { departed: true, liveness: 'left' })),
    unreachable: [unanswered({})],
    finds: [],
  },
  'a node that one takes for dead, and that answers': {
    facts: [...seeing(gonePeer('b', 20)), sampleNode('b')],
    finds: [],
  },
  'a node that one takes for dead, and another has a live link to': {
    facts: [...seeing(gonePeer('b', 20)), sampleNode('c', { peers: [samplePeer('b')] })],
    finds: [],
  },
  'a node others have links to, whose monitoring is closed': {
    facts: seeing(samplePeer('b')),
    unreachable: [unanswered({})],
    finds: ['warning monitoring_unreachable b b'],
  },
  'a url nobody knows': {
    facts: [],
    unreachable: [unanswered({ node_id: null })],
    finds: ['critical monitoring_unreachable http://b http://b'],
  },
  'a node that takes connections and does not answer': {
    facts: seeing(gonePeer('b', 20)),
    unreachable: [unanswered({ reason: 'silent', error: 'no answer' })],
    finds: ['critical event_loop_stalled b b'],
  },

  'a node whose monitoring does not answer in time, and which others suspect over an open link': {
    facts: seeing(samplePeer('b', { liveness: 'suspect' })),
    unreachable: [unanswered({ reason: 'timeout', error: 'no answer in 3 s' })],
    finds: ['warning monitoring_unreachable b b'],
  },
  'a node whose monitoring does not answer in time, and which is alive': {
    facts: seeing(samplePeer('b')),
    unreachable: [unanswered({ reason: 'timeout', error: 'no answer in 3 s' })],
    finds: ['warning monitoring_unreachable b b'],
  },

  'a configured peer never reached, of a node with other links': {
    facts: [
      sampleNode('a', {
        peers: [samplePeer('c'), samplePeer('b', { ...neverLinked, dial: dial({}) })],
      }),
      sampleNode('c'),
    ],
    finds: ['warning seed_unreachable a b'],
  },
  'a configured peer never reached, of a node without links': {
    facts: seeing(samplePeer('b', { ...neverLinked, dial: dial({}) })),
    finds: ['critical seed_unreachable a b'],
  },
  'another cluster for which a replica has no credential, and a function of that cluster': {
    facts: [
      sampleNode('a', {
        peers: [
          samplePeer('c'),
          samplePeer('b', { ...neverLinked, dial: dial({ failure: { code: 'no_credential' } }) }),
        ],
        refusals: [refusal({ ...asked(3), reason: 'unknown' })],
      }),
      sampleNode('c'),
    ],
    finds: ['warning peer_refused a b'],
  },
  'a configured peer that refuses the credential shown': {
    facts: seeing(
      samplePeer('b', {
        ...neverLinked,
        dial: dial({
          last_error: 'WebSocket connection failed: ws://b answered 401',
          failure: { code: 'credential' },
        }),
      }),
    ),
    finds: ['critical peer_refused a a'],
  },
  'a node that shows the token of a client, as both sides see it': {
    facts: [
      ...seeing(
        samplePeer('b', {
          ...neverLinked,
          dial: dial({
            reason: 'refused',
            last_error: "the token 'c' admits clients, not nodes",
            failure: { code: 'credential' },
          }),
        }),
      ),
      sampleNode('b', {
        refusals: [refusal({ kind: 'peer', subject: 'a', reason: 'identity_required' })],
      }),
    ],
    finds: ['critical peer_refused a a'],
  },
  'a Python node that is dialled, and whose own dials lack a credential': {
    facts: refusingPython('::ffff:10.0.0.7'),
    finds: [expect.stringMatching(/^warning peer_refused /)],
  },
  'a Python node, and a program without a credential on another machine': {
    facts: refusingPython('10.0.0.8'),
    finds: [],
  },
  'a configured peer not reached yet': {
    facts: seeing(samplePeer('b', { ...neverLinked, dial: dial({}) }), { uptime_seconds: 3 }),
    finds: [],
  },
  'a live node that one cannot dial': {
    facts: [
      ...seeing(
        samplePeer('b', { linked: false, link: null, dial: dial({ source: 'directory' }) }),
      ),
      sampleNode('b'),
    ],
    finds: ['warning link_missing a a and b'],
  },

  'two reconnects': {
    facts: seeing(samplePeer('b', { link: sampleLink({ reconnects_10m: 2 }) })),
    finds: [],
  },
  'three reconnects': {
    facts: seeing(samplePeer('b', { link: sampleLink({ reconnects_10m: 3 }) })),
    finds: ['warning link_flapping a a and b'],
  },
  'reconnects seen from both ends': {
    facts: [
      sampleNode('a', { peers: [samplePeer('b', { link: sampleLink({ reconnects_10m: 3 }) })] }),
      sampleNode('b', { peers: [samplePeer('a', { link: sampleLink({ reconnects_10m: 4 }) })] }),
    ],
    finds: ['warning link_flapping a a and b'],
  },
  'a node that reconnects to everybody': {
    facts: ['a', 'c', 'd'].map((id) =>
      sampleNode(id, { peers: [samplePeer('b', { link: sampleLink({ reconnects_10m: 5 }) })] }),
    ),
    finds: ['warning link_flapping b b'],
  },

  'a node that crashed and came back twice': {
    facts: [
      ...seeing(samplePeer('b', { link: restarted(20, 10) })),
      sampleNode('b', { uptime_seconds: 10 }),
    ],
    finds: [],
  },
  'a node that keeps crashing': {
    facts: [
      ...seeing(samplePeer('b', { link: restarted(25, 17, 10) })),
      sampleNode('b', { uptime_seconds: 10 }),
    ],
    finds: ['warning node_restarting b b'],
  },
  'a node that keeps crashing, as everybody sees': {
    facts: ['a', 'c', 'd'].map((id) =>
      sampleNode(id, { peers: [samplePeer('b', { link: restarted(25, 17, 10) })] }),
    ),
    finds: ['warning node_restarting b b'],
  },
  'a node that keeps crashing, and is down': {
    facts: seeing(
      gonePeer('b', 20, {
        link: { ...gonePeer('b', 20).link, ...restarted(45, 37, 30), direction: null },
      }),
    ),
    unreachable: [unanswered({})],
    finds: ['critical node_restarting b b'],
  },
  'a node that crashed again and again, a while ago': {
    facts: seeing(samplePeer('b', { link: restarted(500, 450, 400) })),
    finds: [],
  },
  'a node that crashed once a day': {
    facts: seeing(samplePeer('b', { link: restarted(200_000, 100_000, 10) })),
    finds: [],
  },
  'a node that kept crashing, and said goodbye': {
    facts: seeing(
      gonePeer('b', 5, { departed: true, liveness: 'left', link: restarted(25, 17, 10) }),
    ),
    finds: [],
  },

  'a critical alert that lasts': {
    facts: alarmed({}),
    finds: ['critical alert_active a error_rate_percent of cluster alpha'],
  },
  'an emergency': {
    facts: alarmed({ severity: 'emergency' }),
    finds: ['critical alert_active a error_rate_percent of cluster alpha'],
  },
  'an error rate below its last limit': {
    facts: alarmed({ severity: 'error' }),
    finds: ['warning alert_active a error_rate_percent of cluster alpha'],
  },
  'a latency below its last limit': {
    facts: alarmed({ severity: 'warning', metric: 'avg_latency_ms' }),
    finds: [],
  },
  'the alert on a vanished node, which another rule reports': {
    facts: alarmed({ severity: 'error', metric: 'peer_vanished' }),
    finds: [],
  },
  'a critical alert of this moment': { facts: alarmed({ since: NOW - 4 }), finds: [] },
  'a critical alert of two nodes about their cluster': {
    facts: [...alarmed({}), sampleNode('b', { alerts: [alert({})] })],
    finds: ['critical alert_active a error_rate_percent of cluster alpha'],
  },
  'a critical alert, and the function that has the largest part in it': {
    facts: alarmed(ofQuote, { refusals: [refusal({ ...asked(3), reason: 'unknown' })] }),
    finds: ['critical function_unknown a quote'],
  },
  'a critical alert, and another function that is in trouble': {
    facts: alarmed(ofQuote, {
      refusals: [refusal({ ...asked(3), reason: 'unknown', subject: 'other' })],
    }),
    finds: [
      'warning function_unknown a other',
      'critical alert_active a error_rate_percent of cluster alpha',
    ],
  },
  'a critical alert, and the queue whose messages die': {
    facts: alarmed({ contributor: { system: 'queue', last_at: NOW } }),
    finds: ['critical alert_active a error_rate_percent of cluster alpha'],
  },
  'a critical alert about calls that go well again': {
    facts: alarmed({ contributor: { function: 'quote', last_at: NOW - 12 } }),
    finds: [],
  },
  'a critical latency, and the function that blocks its node': {
    facts: [
      {
        ...stalled(NOW - 5, 2_500, 0, ['resize']),
        alerts: [
          alert({
            metric: 'avg_latency_ms',
            contributor: { function: 'resize', last_at: NOW - 1, seen_at: [NOW - 1, NOW - 5] },
          }),
        ],
      },
    ],
    finds: ['warning event_loop_stalled a a'],
  },
  'a throughput that is lower than usual': {
    facts: alarmed({ metric: 'throughput_rps' }),
    finds: ['info alert_active a throughput_rps of cluster alpha'],
  },
  'a critical alert, and a slip that does not explain it': {
    facts: alarmed({}, { refusals: [refusal({ ...asked(1), reason: 'unknown' })] }),
    finds: [
      'critical alert_active a error_rate_percent of cluster alpha',
      'info function_unknown a quote',
    ],
  },
  'a critical alert of a node whose event loop stood still': {
    facts: [{ ...stalled(NOW - 10, 2_500), alerts: [alert({ metric: 'avg_latency_ms' })] }],
    finds: ['warning event_loop_stalled a a'],
  },
  'a critical alert about something else than the calls that are refused': {
    facts: alarmed(
      { metric: 'memory_usage_percent' },
      { refusals: [refusal({ ...asked(3), reason: 'unknown' })], peers: [gonePeer('b', 20)] },
    ),
    finds: [
      'critical peer_vanished b b',
      'warning function_unknown a quote',
      'critical alert_active a memory_usage_percent of cluster alpha',
    ],
  },
  'a critical alert about a cluster that a node has vanished from': {
    facts: alarmed({}, { peers: [gonePeer('b', 20)] }),
    finds: [
      'critical peer_vanished b b',
      'critical alert_active a error_rate_percent of cluster alpha',
    ],
  },
  'a critical alert about calls that needed a node which is gone': {
    facts: alarmed(
      {
        contributor: { function: 'queue_receive', last_at: NOW - 2, nodes: ['b'] },
      },
      { peers: [gonePeer('b', 20)] },
    ),
    finds: ['critical peer_vanished b b'],
  },
  'a critical alert whose error only happens to contain the name of a node which is gone': {
    facts: alarmed(
      { ...ofQuote, message: "In cluster alpha, 8 of 8 failures are 'quote': plan b has expired" },
      { peers: [gonePeer('b', 20)] },
    ),
    finds: [
      'critical peer_vanished b b',
      'critical alert_active a error_rate_percent of cluster alpha',
    ],
  },
  'a critical alert about calls of a function that went with its node': {
    facts: alarmed(ofQuote, {
      peers: [gonePeer('b', 20)],
      refusals: [
        refusal({
          ...asked(3),
          reason: 'gone',
          detail: 'last offered by b (1.0.0)',
          particulars: { node: 'b' },
        }),
      ],
    }),
    finds: ['critical peer_vanished b b'],
  },
  'a critical alert about functions of the node itself that wait for one it cannot reach': {
    facts: alarmed(
      { contributor: { function: 'queue_send', last_at: NOW - 2 } },
      {
        peers: [samplePeer('b', { address: 'unanswered' })],
        refusals: [refusal({ kind: 'timeout', subject: 'queue_send', reason: 'waited' })],
      },
    ),
    finds: ['warning link_missing a a and b'],
  },
  'critical alerts about calls that were slow or failed for want of a link': {
    facts: [
      sampleNode('a', {
        alerts: [
          alert({
            metric: 'avg_latency_ms',
            contributor: { function: 'price.of', last_at: NOW - 2 },
          }),
          alert({
            contributor: { function: 'tax.of', last_at: NOW - 2, nodes: ['b'] },
          }),
        ],
        peers: [samplePeer('b', { address: 'unanswered' })],
      }),
    ],
    finds: ['warning link_missing a a and b'],
  },
  'a link that was silent and has ended, to a node that others reach': {
    facts: seeing(
      samplePeer('b', {
        linked: false,
        link: sampleLink({ last_disconnect_at: NOW - 5, last_disconnect_why: 'closed' }),
        address: 'unanswered',
      }),
    ),
    finds: ['warning link_missing a a and b'],
  },
  'a node that ends for lack of memory, and what was only there': {
    facts: [
      sampleNode('b', {
        process: { ...sampleNode('b').process, heap_kept_bytes: 95, heap_limit_bytes: 100 },
      }),
      sampleNode('a', {
        peers: [samplePeer('b')],
        refusals: [
          refusal({
            ...asked(3),
            reason: 'gone',
            detail: 'last offered by b (1.0.0)',
            particulars: { node: 'b' },
          }),
        ],
      }),
    ],
    finds: ['warning memory_short b b'],
  },

  'a function that fails all its calls': {
    facts: failing({}),
    finds: ['critical function_failing a quote'],
  },
  'a function that fails most of its calls': {
    facts: failing({ failed: 80 }),
    finds: ['warning function_failing a quote'],
  },
  'a function that failed twice': { facts: failing({ calls: 2, failed: 2 }), finds: [] },
  'a function that works for most calls': { facts: failing({ failed: 40 }), finds: [] },
  'a function that works for most callers': {
    facts: failing({ callers: 5, callers_failed: 1 }),
    finds: [],
  },
  'a function that works again': {
    facts: failing({ calls_since: 20, last_at: NOW - 12 }),
    finds: [],
  },
  'a function that fails because another one does': {
    facts: [
      ...failing({}),
      sampleNode('b', { failures: [failure({ name: 'checkout', because: 'quote' })] }),
    ],
    finds: ['critical function_failing a quote'],
  },
  'a function that fails on two nodes, and the error rate that comes of it': {
    facts: [...failing({}), ...failing({ failed: 70 }, 'b')].map((node) => ({
      ...node,
      alerts: [alert(ofQuote)],
    })),
    finds: ['critical function_failing a quote'],
  },

  'a version nobody has': {
    facts: refusing(asked(3)),
    finds: ['warning version_unsatisfied a quote'],
  },
  'a version nobody had, long ago': {
    facts: refusing({ ...asked(3), last_at: NOW - 400 }),
    finds: [],
  },
  'a resource nobody offers': {
    facts: refusing({ ...asked(3), reason: 'resource' }),
    finds: ['warning resource_missing a quote'],
  },
  'a function id nobody has': {
    facts: refusing({ ...asked(3), reason: 'function_id' }),
    finds: ['warning function_id_unknown a quote'],
  },
  'an unknown function': {
    facts: refusing({ ...asked(3), reason: 'unknown' }),
    finds: ['warning function_unknown a quote'],
  },
  'a version asked for once': {
    facts: refusing(asked(1)),
    finds: ['info version_unsatisfied a quote'],
  },
  'a function asked for once': {
    facts: refusing({ ...asked(1), reason: 'unknown' }),
    finds: ['info function_unknown a quote'],
  },
  'a function that never ends': {
    facts: hanging(3),
    finds: ['warning function_timed_out a quote'],
  },
  'a function that ended in time again, a while ago': {
    facts: refusing(
      {
        ...{ kind: 'timeout', reason: 'expired', detail: 'still ran after 30.0 s' },
        ...{ count: 3, latest_at: [NOW - 90, NOW - 85, NOW - 80], last_at: NOW - 80 },
      },
      { functions: [{ name: 'quote', function_id: 'q', version: '1.0.0', resources: [] }] },
    ),
    finds: [],
  },
  'a function of the node itself, which waits for another node': {
    facts: hanging(3, { refusals: [refusal({ kind: 'timeout', reason: 'waited', count: 3 })] }),
    finds: [],
  },
  'a function that took too long once': {
    facts: hanging(1),
    finds: ['info function_timed_out a quote'],
  },
  'a function whose calls have stopped ending': {
    facts: stuck({}),
    finds: ['warning function_timed_out a quote'],
  },
  'a function whose calls have stopped ending, some of them until their deadline': {
    facts: hanging(3, stuck({})[0]),
    finds: ['warning function_timed_out a quote'],
  },
  'a function that works again, while calls from before time out': {
    facts: hanging(3, stuck({ over_until: NOW })[0]),
    finds: [],
  },
  'a function whose calls could not end because its node stood still': {
    facts: stuck({}, { process: (stalled(NOW - 1, 4_000) as NodeFacts).process }),
    finds: ['warning event_loop_stalled a a'],
  },
  'a function of another node that never ends': { facts: hanging(3, { functions: [] }), finds: [] },
  'a critical latency, and a function that never ends': {
    facts: hanging(3, { alerts: [alert({ metric: 'avg_latency_ms' })] }),
    finds: ['warning function_timed_out a quote'],
  },
  'a function that could not end because its node stood still': {
    facts: hanging(3, { process: (stalled(NOW - 10, 2_500) as NodeFacts).process }),
    finds: ['warning event_loop_stalled a a'],
  },
  'a log that nobody takes': {
    facts: refusing({ kind: 'output', subject: 'log', reason: 'log' }),
    finds: ['warning log_lost a a'],
  },
  'a route whose failures may go unnoticed': {
    facts: hanging(0, {
      functions: [],
      unchecked_routes: [{ name: 'POST /graphql', protocol: 'GraphQL', reason: 'no_spans' }],
    }),
    finds: ['info route_unchecked a POST /graphql'],
  },
  'a log that was lost long ago': {
    facts: refusing({ kind: 'output', subject: 'log', reason: 'log', last_at: NOW - 400 }),
    finds: [],
  },
  'an alert that reached nobody': {
    facts: refusing({ kind: 'output', subject: 'desk', reason: 'alert', detail: 'ENOSPC' }),
    finds: ['warning alert_undelivered a channel desk of a'],
  },
  'a function that a program asked for every second, until a while ago': {
    facts: refusing({
      ...{ reason: 'unknown', count: 50 },
      ...{ latest_at: [NOW - 72, NOW - 71, NOW - 70], last_at: NOW - 70 },
    }),
    finds: [],
  },
  'a version that a program asked for a few times at once, and not again': {
    facts: refusing({
      count: 4,
      first_at: NOW - 12,
      last_at: NOW - 12,
      latest_at: [12, 12, 12].map((ago) => NOW - ago),
    }),
    finds: [],
  },
  'a version that a program asks for a few times at once, every half minute': {
    facts: refusing({
      count: 16,
      first_at: NOW - 110,
      last_at: NOW - 20,
      latest_at: [20, 20, 20].map((ago) => NOW - ago),
    }),
    finds: ['warning version_unsatisfied a quote'],
  },
  'a version that somebody tried by hand, and asks the doctor a minute later': {
    facts: refusing({
      count: 3,
      first_at: NOW - 70,
      last_at: NOW - 60,
      latest_at: [70, 65, 60].map((ago) => NOW - ago),
    }),
    finds: ['warning version_unsatisfied a quote'],
  },
  'a function asked for twice': {
    facts: refusing({ ...asked(2), reason: 'unknown' }),
    finds: ['info function_unknown a quote'],
  },
  'a function asked for often, and of late once': {
    facts: refusing({
      ...asked(50),
      reason: 'unknown',
      latest_at: [NOW - 900, NOW - 600, NOW - 10],
    }),
    finds: ['info function_unknown a quote'],
  },
  'a function asked for once at each of three nodes': {
    facts: ['a', 'b', 'c'].map((id) =>
      sampleNode(id, { refusals: [refusal({ ...asked(1), reason: 'unknown' })] }),
    ),
    finds: ['warning function_unknown a quote'],
  },
  'a function asked for often at a node that reports no times': {
    facts: refusing({ reason: 'unknown', count: 3 }),
    finds: ['warning function_unknown a quote'],
  },
  'a function unknown then, and there now': {
    facts: refusing(
      { reason: 'unknown' },
      { functions: [{ name: 'quote', function_id: 'q', version: '1.0.0', resources: [] }] },
    ),
    finds: [],
  },
  'a function that went with its node': {
    facts: [
      sampleNode('a', {
        peers: [gonePeer('b', 20)],
        refusals: [
          refusal({
            reason: 'gone',
            detail: 'last offered by b (1.0.0), which was not heard of',
            particulars: { node: 'b' },
          }),
        ],
      }),
    ],
    finds: ['critical peer_vanished b b'],
  },
  'a function that was taken back': {
    facts: refusing({ reason: 'gone', detail: 'last offered by b', particulars: { node: 'b' } }),
    finds: ['warning function_gone a quote'],
  },
  'a function of a node that is started again': {
    facts: [
      sampleNode('a', {
        peers: [
          samplePeer('b', {
            link: sampleLink({ last_disconnect_at: NOW - 3, last_disconnect_why: 'goodbye' }),
          }),
        ],
        refusals: [
          refusal({
            reason: 'gone',
            detail: 'last offered by b (1.0.0), which said goodbye',
            particulars: { node: 'b' },
          }),
        ],
      }),
    ],
    finds: [],
  },
  'a function this node keeps out': {
    facts: refusing({ reason: 'policy', particulars: { code: 'function_blocked' } }),
    finds: ['warning policy_blocks_function a quote'],
  },
  'a function of a cluster that is not allowed': {
    facts: refusing({ reason: 'cluster_not_allowed' }),
    finds: ['warning policy_blocks_function a quote'],
  },
  'a function refused to other clusters, seen from both sides': {
    facts: [
      ...refusing({ reason: 'policy', particulars: { code: 'function_blocked' } }),
      sampleNode('b', { refusals: [refusal({ kind: 'admission', reason: 'function_blocked' })] }),
    ],
    finds: ['warning policy_blocks_function b quote'],
  },
  'a call at a detached node': {
    facts: refusing({ reason: 'detached' }),
    finds: ['warning node_detached a quote'],
  },
  'a call that is too large for the link to another node': {
    facts: refusing({ reason: 'message_too_large', particulars: { node: 'b' } }),
    finds: ['warning message_too_large b quote'],
  },

  'a cluster turned away, by two nodes': {
    facts: ['a', 'b'].map((id) =>
      sampleNode(id, {
        refusals: [
          refusal({
            kind: 'peer',
            subject: 'gamma',
            reason: 'federation',
            particulars: { node: 'c', code: 'strict_isolation' },
          }),
        ],
      }),
    ),
    finds: ['warning policy_blocks_peer a clusters alpha and gamma'],
  },
  'a configured peer that a rule forbids': {
    facts: seeing(
      samplePeer('b', {
        ...neverLinked,
        cluster_id: 'gamma',
        dial: dial({ reason: 'refused', failures: 1 }),
      }),
    ),
    finds: ['warning policy_blocks_peer a clusters alpha and gamma'],
  },
  'a node that was refused because it is leaving': {
    facts: refusing({ kind: 'peer', subject: 'b', reason: 'departed' }),
    finds: [],
  },
  'a node without a credential': {
    facts: refusing({ kind: 'peer', subject: 'b', reason: 'identity_required' }),
    finds: ['warning peer_refused a b'],
  },
  'a version that has come': {
    facts: [
      ...refusing({ wanted: wanted({ version_constraint: '>=2' }) }),
      offering({ version: '2.1.0' }),
    ],
    finds: [],
  },
  'a version that has not come': {
    facts: [
      ...refusing({ ...asked(3), wanted: wanted({ version_constraint: '>=2' }) }),
      offering({ version: '1.9.0' }),
    ],
    finds: ['warning version_unsatisfied a quote'],
  },
  'a resource that has come without the version': {
    facts: [
      ...refusing({
        ...asked(3),
        reason: 'resource',
        wanted: wanted({ version_constraint: '>=2', resources: ['gpu'] }),
      }),
      offering({ resources: ['gpu'] }),
    ],
    finds: ['warning resource_missing a quote'],
  },
  'a function that has come to another cluster than the one asked for': {
    facts: [
      ...refusing({ ...asked(3), reason: 'resource', wanted: wanted({ target_cluster: 'beta' }) }),
      offering({}),
    ],
    finds: ['warning resource_missing a quote'],
  },

  'a route a policy refuses, and no other': {
    facts: refusing(
      { kind: 'announcement', subject: 'gamma', reason: 'neighbor_policy' },
      destination({ plan_reason: 'fallback_neighbor' }),
    ),
    finds: ['warning policy_blocks_route a gamma'],
  },
  'a route a policy refuses, and a better one': {
    facts: refusing(
      { kind: 'announcement', subject: 'gamma', reason: 'policy' },
      destination({ routes: 1, plan_reason: 'ok' }),
    ),
    finds: [],
  },
  'a reserved topic': {
    facts: refusing({ kind: 'publication', subject: 'mpreg.x', reason: 'topic_refused' }),
    finds: ['warning publication_refused a mpreg.x'],
  },

  'a way that is too long': {
    facts: [
      sampleNode(
        'a',
        destination({
          plan_reason: 'hop_budget_exhausted',
          planned_path: ['alpha', 'beta', 'gamma'],
        }),
      ),
    ],
    finds: ['warning hop_budget_exhausted a fabric_routing_max_hops'],
  },
  'a way that is too long for a message': {
    facts: refusing(
      OUT_OF_HOPS,
      destination({
        plan_reason: 'hop_budget_exhausted',
        planned_path: ['alpha', 'beta', 'gamma'],
      }),
    ),
    finds: ['critical hop_budget_exhausted a fabric_routing_max_hops'],
  },
  'messages that strayed while ways were being found': {
    facts: refusing({ ...OUT_OF_HOPS, ...asked(3) }, destination({ plan_reason: 'ok', routes: 1 })),
    finds: [],
  },
  'messages for a cluster that nobody knows, which strayed': {
    facts: refusing(
      { ...OUT_OF_HOPS, subject: 'gama', count: 3, latest_at: [NOW - 100, NOW - 50, NOW - 5] },
      destination({ plan_reason: 'ok' }),
    ),
    finds: [],
  },
  'messages that keep coming with no hops left': {
    facts: refusing(
      { ...OUT_OF_HOPS, count: 3, latest_at: [NOW - 100, NOW - 50, NOW - 5] },
      destination({ plan_reason: 'ok', routes: 1 }),
    ),
    finds: ['warning hop_budget_exhausted a fabric_routing_max_hops'],
  },
  'a route that is suppressed': {
    facts: [
      sampleNode('a', destination({ suppressed: [{ advertiser: 'beta', remaining_seconds: 40 }] })),
    ],
    finds: ['warning route_suppressed a gamma'],
  },
  'a neighbour in another area': {
    facts: [
      sampleNode('a', {
        routes: {
          ...sampleNode('a').routes,
          foreign_areas: [{ cluster_id: 'beta', area: 'west', allowed_areas: ['east'] }],
        },
      }),
    ],
    finds: ['warning link_state_areas_differ a clusters alpha and beta'],
  },
  'a cluster no way leads to': {
    facts: [sampleNode('a', destination({}))],
    finds: ['warning cluster_unreachable a gamma'],
  },
  'a cluster no way leads to yet': {
    facts: [sampleNode('a', { ...destination({}), uptime_seconds: 5 })],
    finds: [],
  },
  'a cluster no way leads to since a node vanished': {
    facts: [sampleNode('a', { ...destination({}), peers: [gonePeer('b', 20)] })],
    finds: ['critical peer_vanished b b'],
  },
  'a cluster no way leads to, and a link that flaps elsewhere': {
    facts: [
      sampleNode('a', {
        ...destination({}),
        peers: [samplePeer('b', { link: sampleLink({ reconnects_10m: 3 }) })],
      }),
    ],
    finds: ['warning cluster_unreachable a gamma', 'warning link_flapping a a and b'],
  },
  'a cluster no way leads to, and a link that flaps to another than the way leads over': {
    facts: [
      sampleNode('a', {
        ...destination({ planned_path: ['alpha', 'beta', 'gamma'], plan_reason: 'no_live_peer' }),
        peers: [samplePeer('d', { cluster_id: 'delta', link: sampleLink({ reconnects_10m: 3 }) })],
      }),
    ],
    finds: ['warning cluster_unreachable a gamma', 'warning link_flapping a a and d'],
  },
  'a cluster no way leads to, and a link that flaps on the way': {
    facts: [
      sampleNode('a', {
        ...destination({ planned_path: ['alpha', 'beta', 'gamma'], plan_reason: 'no_live_peer' }),
        peers: [samplePeer('b', { cluster_id: 'beta', link: sampleLink({ reconnects_10m: 3 }) })],
      }),
    ],
    finds: ['warning link_flapping a a and b'],
  },
  'a cluster whose nodes vanish together': {
    facts: [
      sampleNode('a', {
        ...destination({}),
        peers: [
          gonePeer('b', 20, { cluster_id: 'gamma' }),
          gonePeer('c', 12, { cluster_id: 'gamma' }),
        ],
      }),
    ],
    finds: ['critical cluster_lost b gamma'],
  },
  'a cluster with a node that is left, and two that vanished': {
    facts: [
      sampleNode('a', {
        ...destination({ nodes: 3, plan_reason: 'ok', routes: 1 }),
        peers: [
          gonePeer('b', 20, { cluster_id: 'gamma' }),
          gonePeer('c', 12, { cluster_id: 'gamma' }),
        ],
      }),
    ],
    finds: ['critical peer_vanished b b', 'critical peer_vanished c c'],
  },
  'a cluster whose nodes vanished one by one': {
    facts: [
      sampleNode('a', {
        ...destination({}),
        peers: [
          gonePeer('b', 500, { cluster_id: 'gamma' }),
          gonePeer('c', 12, { cluster_id: 'gamma' }),
        ],
      }),
    ],
    finds: ['critical peer_vanished b b', 'critical peer_vanished c c'],
  },
  'a cluster whose only way was over a node that vanished': {
    facts: [
      sampleNode('a', {
        ...destination({ cluster_id: 'delta' }),
        peers: [gonePeer('b', 20, { cluster_id: 'beta' })],
      }),
      sampleNode('c', {
        cluster_id: 'gamma',
        peers: [
          gonePeer('b', 20, { cluster_id: 'beta' }),
          samplePeer('d', { cluster_id: 'delta' }),
        ],
      }),
    ],
    finds: ['critical peer_vanished b b'],
  },
  'a cluster no way leads to, and a node that vanished beside the way': {
    facts: [
      sampleNode('a', {
        ...destination({}),
        peers: [
          samplePeer('c', { cluster_id: 'gamma' }),
          gonePeer('b', 20, { cluster_id: 'beta' }),
        ],
      }),
    ],
    finds: ['critical peer_vanished b b', 'warning cluster_unreachable a gamma'],
  },

  'an expired key the operator gave': {
    facts: [sampleNode('a', keysOf('lapsed', true, NOW - 60))],
    finds: ['warning route_key_expired a gamma'],
  },
  'an expired key where signatures are demanded': {
    facts: ['a', 'b'].map((id) =>
      sampleNode(id, {
        ...keysOf('lapsed', true, NOW - 60),
        ...destination({}),
        refusals: [
          refusal({
            kind: 'announcement',
            subject: 'gamma',
            reason: 'signature',
            detail: 'keys_lapsed',
            particulars: { node: 'b', code: 'keys_lapsed' },
          }),
        ],
      }),
    ),
    finds: ['critical route_key_expired a gamma'],
  },
  'an expired key of a cluster that is gone': {
    facts: [sampleNode('a', keysOf('lapsed', false, NOW - 60))],
    finds: [],
  },
  'a key that ends tomorrow': {
    facts: [sampleNode('a', keysOf('active', true, NOW + 86_400))],
    finds: ['warning route_key_expiring a gamma'],
  },
  'a learned key that ends tomorrow': {
    facts: [sampleNode('a', keysOf('active', false, NOW + 86_400))],
    finds: [],
  },
  'a key that ends in a year': {
    facts: [sampleNode('a', keysOf('active', true, NOW + 31_536_000))],
    finds: [],
  },
  'a cluster said to have a valid key, and no such key': {
    facts: [
      sampleNode('a', {
        keys: { clusters: [{ cluster_id: 'gamma', standing: 'active', pinned: true, keys: [] }] },
      }),
    ],
    finds: [],
  },
  'a signature that is wrong': {
    facts: refusing({
      kind: 'announcement',
      subject: 'gamma',
      reason: 'signature',
      detail: 'bad_signature',
      particulars: { node: 'b', code: 'bad_signature' },
    }),
    finds: ['critical route_signature_refused a gamma'],
  },

  'a key that was missing, and is there again': {
    facts: refusing(
      {
        kind: 'announcement',
        subject: 'gamma',
        reason: 'signature',
        detail: 'keys_lapsed, sent by b',
        particulars: { node: 'b', code: 'keys_lapsed' },
      },
      keysOf('active', true, null),
    ),
    finds: [],
  },

  'a node that is stopped and started again and again': {
    facts: seeing(samplePeer('b', { link: stoppedAndStarted(40, 34, 28, 22, 16, 10, 4) })),
    finds: ['warning node_restarting b b'],
  },
  'a node that is stopped and started again and again, and is down at the moment': {
    facts: seeing(
      gonePeer('b', 2, {
        departed: true,
        liveness: 'left',
        link: stoppedAndStarted(40, 34, 28, 22, 16),
      }),
    ),
    finds: ['warning node_restarting b b'],
  },
  'a node that was upgraded, and upgraded again': {
    facts: seeing(samplePeer('b', { link: stoppedAndStarted(90, 40) })),
    finds: [],
  },

  'two nodes that use one URL': {
    facts: [
      ...seeing(
        samplePeer('b', {
          link: sampleLink({
            returned_at: [NOW - 9, NOW - 4],
            crash_restarts_at: [NOW - 12, NOW - 9, NOW - 4],
            reconnects_10m: 5,
          }),
        }),
      ),
    ],
    finds: ['critical url_shared b b'],
  },
  'a process that was replaced, and whose link broke late': {
    facts: seeing(samplePeer('b', { link: sampleLink({ returned_at: [NOW - 4] }) })),
    finds: [],
  },

  'a node that has nearly used up its memory': {
    facts: [
      sampleNode('a', {
        process: { ...sampleNode('a').process, heap_kept_bytes: 90, heap_limit_bytes: 100 },
      }),
    ],
    finds: ['warning memory_short a a'],
  },
  'a node whose memory is soon used up at the rate at which it grows': {
    facts: [
      sampleNode('a', {
        process: {
          ...sampleNode('a').process,
          heap_kept_bytes: 60,
          heap_limit_bytes: 100,
          heap_left_seconds: 12,
        },
      }),
    ],
    finds: ['warning memory_short a a'],
  },
  'a node that has memory left': {
    facts: [
      sampleNode('a', {
        process: { ...sampleNode('a').process, heap_kept_bytes: 75, heap_limit_bytes: 100 },
      }),
    ],
    finds: [],
  },
  'a stall': { facts: [stalled(NOW - 20, 2_500)], finds: ['warning event_loop_stalled a a'] },
  'a second without a processor, on a busy machine where everything gets done': {
    facts: [stalled(NOW - 20, 2_500, 1_600)],
    finds: [],
  },
  'a second without a processor, in which a function could not end': {
    facts: hanging(3, { process: (stalled(NOW - 10, 2_500, 2_400) as NodeFacts).process }),
    finds: ['warning cpu_starved a a'],
  },
  'a node that got no processor for long': {
    facts: [stalled(NOW - 20, 6_000, 5_800)],
    finds: ['warning cpu_starved a a'],
  },
  'a node without a processor, and another one that is gone': {
    facts: [
      { ...stalled(NOW - 20, 6_000, 5_800), peers: [gonePeer('b', 20)] },
      sampleNode('c', {
        refusals: [
          refusal({
            ...asked(3),
            reason: 'gone',
            detail: 'last offered by a (1.0.0)',
            particulars: { node: 'a' },
          }),
        ],
      }),
    ],
    finds: [
      'critical peer_vanished b b',
      'warning function_gone c quote',
      'warning cpu_starved a a',
    ],
  },
  'a function that would block without a busy machine too': {
    facts: [stalled(NOW - 20, 2_500, 1_400, ['resize'])],
    finds: ['warning event_loop_stalled a a'],
  },
  'a pause of a second in which no function ran': {
    facts: [stalled(NOW - 20, 1_200, 0)],
    finds: [],
  },
  'a start that takes long on a busy machine': {
    facts: [{ ...stalled(NOW - 1, 4_500, 3_000), uptime_seconds: 6 }],
    finds: [],
  },
  'a node cut off for its silence, which has ended': {
    facts: [
      sampleNode('a', {
        peers: [gonePeer('b', 20)],
        refusals: [refusal({ kind: 'slow_consumer', subject: 'b', reason: 'dropped' })],
      }),
    ],
    finds: ['critical peer_vanished b b'],
  },
  'a pause': { facts: [stalled(NOW - 20, 700)], finds: [] },
  'a function that blocked its node a while ago': {
    facts: [stalled(NOW - 70, 2_500, 0, ['resize'])],
    finds: [],
  },
  'a stall long ago': { facts: [stalled(NOW - 400, 2_500)], finds: [] },
  'a link that breaks, of a node that stood still too briefly to lose it': {
    facts: [{ ...stalled(NOW - 5, 3_000), peers: [flappingPeer(NOW - 6)] }],
    finds: ['warning link_flapping a a and b', 'warning event_loop_stalled a a'],
  },
  'a link that breaks, of a node that stood still until others gave it up': {
    facts: [{ ...stalled(NOW - 5, 30_000), peers: [flappingPeer(NOW - 6)] }],
    finds: ['warning event_loop_stalled a a'],
  },
  'a stall while starting': {
    facts: [{ ...stalled(NOW - 1, 2_500), uptime_seconds: 3 }],
    finds: [],
  },
  'a reader that is slow': {
    facts: [
      sampleNode('a', {
        slow_consumers: [
          { remote: 'x:1', kind: 'client', buffered_bytes: 5_000_000, since: NOW - 9 },
        ],
      }),
    ],
    finds: ['warning slow_consumer a x:1'],
  },
  'a reader that was cut off': {
    facts: refusing({ kind: 'slow_consumer', subject: 'x:1', reason: 'dropped' }),
    finds: ['warning slow_consumer a x:1'],
  },

  'a clock that is off': {
    facts: sampleMesh('a', 'b', 'c').map((node) =>
      node.node_id === 'b' ? { ...node, wall_clock: NOW + 600 } : node,
    ),
    finds: ['critical clock_skewed b b'],
  },
  'a clock that is off, of a node that was not asked': {
    facts: sampleMesh('a', 'b').map((node) => ({
      ...node,
      peers: [...node.peers, samplePeer('c', { clock_offset_seconds: -45 })],
    })),
    finds: ['warning clock_skewed c c'],
  },
  'clocks a little apart': {
    facts: sampleMesh('a', 'b', 'c').map((node, index) => ({
      ...node,
      wall_clock: NOW + 10 * index,
    })),
    finds: [],
  },
  'a key that is expired only by a clock that is off': {
    facts: sampleMesh('a', 'b', 'c').map((node) =>
      node.node_id === 'b'
        ? { ...node, wall_clock: NOW + 600, ...keysOf('lapsed', true, NOW + 60) }
        : node,
    ),
    finds: ['critical clock_skewed b b'],
  },
}

function flappingPeer(brokeAt: number): PeerFacts {
  return samplePeer('b', { link: sampleLink({ reconnects_10m: 3, last_disconnect_at: brokeAt }) })
}

function stalled(
  at: number,
  ms: number,
  waitedMs?: number,
  functions: readonly string[] = [],
): NodeFacts {
  const node = sampleNode('a')
  const stall = { at, ms, functions, ...(waitedMs !== undefined && { cpu_wait_ms: waitedMs }) }
  return { ...node, process: { ...node.process, stalls: [stall] } }
}

describe('a diagnosis', () => {
  it.each(Object.entries(CASES))('of %s', (_name, { facts, finds, unreachable }) => {
    const found = diagnose(facts, unreachable)
    expect(
      found.map(({ code, node, severity, subject }) => `${severity} ${code} ${node} ${subject}`),
    ).toEqual(finds)
    for (const { command, evidence, remedy, subjects, summary } of found) {
      expect(subjects.filter(({ text }) => !summary.includes(text))).toEqual([])
      expect(summary).toMatch(/\.$/)
      expect(remedy).toMatch(/\.$/)
      expect(command).not.toBe('')
      expect(evidence.length).toBeGreaterThan(0)
    }
  })

  it('makes the word of five nodes about one dead peer one finding, with the evidence of all', () => {
    const found = diagnose(
      ['a', 'c', 'd', 'e', 'f'].map((id) => sampleNode(id, { peers: [gonePeer('b', 20)] })),
    )
    expect(found).toHaveLength(1)
    expect(found[0]?.evidence.map((line) => line.slice(0, 2))).toEqual([
      'a:',
      'c:',
      'd:',
      'e:',
      'f:',
    ])
  })

  it('reports of a node that keeps crashing how many processes there were, since when, and how old the last one is', () => {
    const [found] = diagnose([
      ...seeing(samplePeer('b', { link: restarted(25, 17, 10) })),
      sampleNode('b', { uptime_seconds: 11 }),
    ])
    expect(found?.summary).toBe(
      'Node b keeps crashing: within 25 s it exited unexpectedly and restarted 3 times, the last time 10 s ago.',
    )
    expect(found?.evidence).toEqual([
      'b: has been up for 11 s',
      'a: linked to 3 new processes of it since 25 s ago, each after one that exited unexpectedly; the last 10 s ago',
    ])
    expect(found?.command).toBe('mpreg logs --node b --level CRITICAL')
  })

  it('reports the text of an alert, and where to find more', () => {
    expect(diagnose(alarmed({}))).toMatchObject([
      {
        summary: 'Critical error rate in cluster alpha: 12.3%.',
        evidence: ['a: the error rate is 12.3%, the limit is 10%, since 60 s ago'],
        remedy: expect.stringContaining(
          'mpreg monitor acknowledge alpha_error_rate_percent_critical',
        ),
        command: 'mpreg monitor alerts --url http://a',
      },
    ])
  })

  it('asks for a hop more than allowed where the way to the border takes one inside the cluster', () => {
    const node = sampleNode(
      'a',
      destination({ plan_reason: 'hop_budget_exhausted', planned_path: ['alpha', 'beta'] }),
    )
    const settings = { ...node.settings, fabric_routing_max_hops: 1 }
    expect(diagnose([{ ...node, settings }])).toMatchObject([
      {
        evidence: ['a: the route to gamma is alpha > beta, 2 hops, but the limit is 1'],
        remedy: expect.stringContaining('fabric_routing_max_hops to at least 2'),
      },
    ])
  })

  it('reports of a function that fails how many calls, where, and with which error', () => {
    const [found] = diagnose(failing({}))
    expect(found).toMatchObject({
      summary: "Function 'quote' on node a fails 100 of 100 calls: Error: the database is down.",
      evidence: [
        'a: 100 of 100 calls failed since 60 s ago, of 3 of 3 callers, the last 1 s ago: Error: the database is down',
      ],
      command: 'mpreg work show quote --kind call',
    })
  })

  it.each([
    [
      'an open link',
      {
        linked: true,
        link: sampleLink({ connected_since: NOW - 200, last_disconnect_at: NOW - 300 }),
      },
    ],
    [
      'a goodbye before',
      { link: sampleLink({ last_disconnect_at: NOW - 300, last_disconnect_why: 'goodbye' }) },
    ],
    [
      'a link that broke, and a node that lived on',
      { link: sampleLink({ last_disconnect_at: NOW - 300, last_disconnect_why: 'closed' }) },
    ],
  ])(
    'counts the absence of a dead node from its end, not from an earlier one: %s',
    (_what, peer) => {
      const [found] = diagnose(seeing(gonePeer('b', 18, peer)))
      expect(found?.summary).toBe(
        'Node b of cluster alpha has been down for 13 s, without a clean shutdown.',
      )
      expect(found?.evidence).toEqual(['a: failure detection found it dead 13 s ago'])
    },
  )

  it('counts the absence of a node that a silent network hides from when it was found dead: its link may break later', () => {
    const link = sampleLink({ last_disconnect_at: NOW - 3 })
    const [found] = diagnose(seeing(gonePeer('b', 18, { link, liveness_since: NOW - 34 })))
    expect(found?.summary).toBe(
      'Node b of cluster alpha has been down for 34 s, without a clean shutdown.',
    )
  })

  it('leads from a slow reader to its process, on its own machine', () => {
    const reader = (remote: string, kind: 'client' | 'peer' = 'client') => {
      const slow = {
        remote,
        kind,
        buffered_bytes: 5_000_000,
        since: NOW - 9,
        topics: ['orders.#', 'jobs'],
      }
      return diagnose([sampleNode('ws://10.0.0.1:7400', { slow_consumers: [slow] })])[0]
    }
    expect(reader('10.0.0.9:5123')).toMatchObject({
      summary:
        'Client 10.0.0.9:5123 reads orders.# and jobs too slowly from node ws://10.0.0.1:7400: 5.0 MB are waiting for it.',
      command: 'ss -tnp sport = :5123',
      machine: '10.0.0.9:5123',
    })
    expect(reader('127.0.0.1:5123')).toMatchObject({
      command: 'ss -tnp sport = :5123',
      machine: 'ws://10.0.0.1:7400',
    })
    const node = reader('ws://10.0.0.2:7400', 'peer')
    expect(node).toMatchObject({
      summary: expect.stringMatching(/^Node ws/),
      command: 'mpreg explain peer ws://10.0.0.2:7400',
    })
    expect(node).not.toHaveProperty('machine')
    // Its connection is gone, and it may be back on another one.
    const [dropped] = diagnose([
      sampleNode('ws://10.0.0.1:7400', {
        refusals: [refusal({ kind: 'slow_consumer', subject: '10.0.0.9:5123', reason: 'dropped' })],
      }),
    ])
    expect(dropped).toMatchObject({ command: 'ss -tnp dport = :7400', machine: '10.0.0.9:5123' })
  })

  it('names who asks for what no node has', () => {
    const [found] = diagnose(
      refusing({
        ...asked(9),
        callers: ['shop', '10.0.0.9:1', '10.0.0.9:2', '10.0.0.9:3', '10.0.0.9:4'],
      }),
    )
    expect(found?.evidence).toContain('a: called by shop, 10.0.0.9:1, 10.0.0.9:2 and 2 more')
  })

  it('makes a cause as severe as the worst it brings about, and names all of that, whatever else shows it', () => {
    const clusters = Array.from(
      { length: 15 },
      (_, index) => `far-${String(index).padStart(2, '0')}`,
    )
    const { routes } = destination({
      planned_path: ['alpha', 'beta', 'gamma'],
      plan_reason: 'no_live_peer',
    })
    const [sample] = routes.destinations
    const watchers = Array.from({ length: 20 }, (_, index) =>
      sampleNode(`a${index}`, {
        peers: [samplePeer('b', { cluster_id: 'beta', link: sampleLink({ reconnects_10m: 5 }) })],
        routes: {
          ...routes,
          destinations: clusters.map((cluster_id) => ({
            ...(sample as typeof sample & object),
            cluster_id,
          })),
        },
        refusals: [refusal({ kind: 'route', subject: 'far-07', reason: 'no_live_peer' })],
      }),
    )
    const found = diagnose(watchers)
    expect(found.map(({ code, severity }) => `${severity} ${code}`)).toEqual([
      'critical link_flapping',
    ])
    const evidence = found[0]?.evidence ?? []
    expect(evidence.filter((line) => line.startsWith('This also affects: '))[0]).toContain('far-07')
    for (const cluster of clusters) expect(evidence.join('\n')).toContain(cluster)
    expect(evidence.at(-1)).toMatch(/^This also affects 3 more: cluster_unreachable \(far-12\), /)
  })

  it('takes for over what is longer ago than whoever asks wants to know', () => {
    const link = sampleLink({ reconnects_10m: 3, last_disconnect_at: NOW - 10 })
    const facts = [
      {
        ...stalled(NOW - 10, 2_500),
        refusals: [refusal(asked(3))],
        peers: [samplePeer('b', { link })],
      },
    ]
    expect(diagnose(facts, [], { recentSeconds: 11 }).map(({ code }) => code)).toEqual([
      'link_flapping',
      'event_loop_stalled',
      'version_unsatisfied',
    ])
    expect(diagnose(facts, [], { recentSeconds: 9 })).toEqual([])
  })

  it('says of what was asked for only once that it may be a slip, and of what is asked for again and again that it is', () => {
    const summary = (count: number) =>
      diagnose(refusing({ ...asked(count), reason: 'unknown' }))[0]?.summary
    expect(summary(1)).toBe("Node a was asked once for 'quote', which no node registers.")
    expect(summary(2)).toBe("Node a was asked twice for 'quote', which no node registers.")
    expect(summary(3)).toBe("Node a is asked for 'quote', which no node registers.")
  })

  it('has explained what was asked for, not just the name', () => {
    const asked = wanted({
      version_constraint: '>=2',
      resources: ['gpu', "a'b"],
      function_id: 'q-1',
      target_cluster: 'beta',
    })
    expect(diagnose(refusing({ wanted: asked }))[0]?.command).toBe(
      `mpreg explain function quote --locs gpu --locs 'a'\\''b' --function-id q-1 --version-constraint '>=2' --target-cluster beta`,
    )
    expect(diagnose(refusing({ reason: 'unknown', wanted: wanted({}) }))[0]?.command).toBe(
      'mpreg explain function quote',
    )
  })

  it('puts a missing link below what is wrong with the way between its clusters', () => {
    const slowWay = rule({
      code: 'way_slow',
      find: () => ['beta'],
      severity: 'warning',
      node: 'a',
      subject: (cluster) => cluster,
      summary: 'The way is slow.',
      remedy: 'Mend it.',
      command: '',
      causes: (cluster) => [faults.pathBroken(cluster, 'alpha')],
    })
    const peer = samplePeer('b', { cluster_id: 'beta', address: 'unanswered' })
    const doctor = doctorOf(factsOf.record({}), [slowWay])
    const found = diagnose([sampleNode('a', { peers: [peer] })], [], {}, [doctor])
    expect(found.map(({ code }) => code)).toEqual(['way_slow'])
  })

  it('puts the most severe first', () => {
    const [node] = refusing({ reason: 'unknown' })
    const found = diagnose([
      {
        ...(node as NodeFacts),
        peers: [gonePeer('b', 20), samplePeer('c', { link: sampleLink({ reconnects_10m: 3 }) })],
      },
    ])
    expect(found.map(({ severity }) => severity)).toEqual(['critical', 'warning', 'info'])
  })

  it('says with two clocks that one of them is wrong, and with the clock of who asks which one', () => {
    const facts = sampleMesh('a', 'b').map((node) =>
      node.node_id === 'a' ? { ...node, wall_clock: NOW - 600 } : node,
    )
    expect(diagnose(facts)[0]?.summary).toContain('one of the two is wrong')
    expect(diagnose(facts, [], { observedAt: NOW }).map(({ node }) => node)).toEqual(['a'])
  })
})

describe('whom to ask next', () => {
  it('is everybody with monitoring who was not asked and has not left', () => {
    const facts = [
      sampleNode('a', {
        peers: [
          samplePeer('b'),
          samplePeer('c', { departed: true }),
          samplePeer('d', { monitoring_url: null }),
          samplePeer('e'),
        ],
      }),
    ]
    expect(nodesToAsk(facts, new Set(['http://e']))).toEqual([
      { node_id: 'b', monitoring_url: 'http://b' },
    ])
  })
})

/** A node that has dialled a Python node at 10.0.0.7, and keeps refusing an address. */
function refusingPython(address: string) {
  const peer = samplePeer('ws://10.0.0.7:7000')
  const link = peer.link && { ...peer.link, direction: 'dialed' as const, is_python: true }
  const refused = { kind: 'connection', subject: address, reason: 'credential_missing' } as const
  return seeing({ ...peer, link }, { refusals: [refusal({ ...refused, ...asked(3) })] })
}

it('advises on file descriptors, not on the peer or the network, when dials fail with EMFILE', () => {
  const failed = dial({
    last_error: 'connect EMFILE 127.0.0.1:9001',
    failure: { code: 'no_descriptors' },
  })
  const found = diagnose(seeing(samplePeer('b', { ...neverLinked, dial: failed })))
  expect(found.map(({ remedy }) => remedy)).toEqual([
    expect.stringMatching(/^Node a has no file descriptors left/),
  ])
})

it('does not advise starting a configured peer that answers with 503', () => {
  const failed = dial({ last_error: 'WebSocket connection failed: ws://b answered 503' })
  const [found] = diagnose(seeing(samplePeer('b', { ...neverLinked, dial: failed })))
  expect(found?.remedy).toMatch(/^Something answers at .* connections_max/)
})
