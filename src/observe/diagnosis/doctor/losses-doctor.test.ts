/**
 * What a loss means: what a node took along, whether it ended, stands still or is cut off, and what
 * else keeps nodes apart.
 */
import { describe, expect, it } from 'vitest'
import {
  gonePeer,
  NOW,
  sampleLink,
  sampleNode,
  samplePeer,
} from '../../../../test/support/node-facts.ts'
import type {
  LostNodeFacts,
  NodeFacts,
  PeerFacts,
  Refusal,
  UnreachableNode,
} from '../../../core/telemetry/index.ts'
import { examine } from '../../../core/telemetry/index.ts'
import { rootCauses } from '../causes/root-causes.ts'
import { findingsOf } from './diagnose.ts'

const DAY = 86_400

const lost = (fields: Partial<LostNodeFacts> = {}): { readonly lost: LostNodeFacts } => ({
  lost: {
    ...{ functions: [], functions_count: 0, queues: [], services: [] },
    ...fields,
  },
})
const dial = (fields: Partial<NonNullable<PeerFacts['dial']>>) => ({
  ...{ url: 'b', source: 'directory' as const, reason: 'backing_off', failures: 3 },
  ...{ successes_total: 1, next_at: NOW + 5, last_at: NOW - 3, last_error: 'refused' },
  ...fields,
})
const REFUSED = dial({
  source: 'lost',
  reason: 'lost',
  last_error: 'connect ECONNREFUSED',
  failure: { code: 'refused' },
})
/** Silent on an open link, and found dead by that. */
const silent = (nodeId: string, secondsAgo: number, peer: Partial<PeerFacts> = {}): PeerFacts =>
  gonePeer(nodeId, secondsAgo, {
    linked: true,
    link: sampleLink(),
    address: 'unanswered',
    ...lost(),
    ...peer,
  })
/** Taken for alive; its link broke, and nobody listens at its address. */
const refusing = (peer: Partial<PeerFacts>): PeerFacts =>
  samplePeer('b', {
    linked: false,
    link: sampleLink({ last_disconnect_at: NOW - 5, last_disconnect_why: 'closed' }),
    dial: dial({
      last_at: NOW - 1,
      last_error: 'connect ECONNREFUSED',
      failure: { code: 'refused' },
    }),
    ...peer,
  })
const seeing = (peers: readonly PeerFacts[], node: Partial<NodeFacts> = {}) => [
  sampleNode('a', { peers, ...node }),
]
const refusal = (fields: Partial<Refusal>): Refusal => ({
  ...{ kind: 'connection', subject: '10.0.0.9', reason: '', count: 5, detail: '' },
  ...{ first_at: NOW - 100, last_at: NOW - 10 },
  latest_at: Array(Math.min(3, fields.count ?? 5)).fill(fields.last_at ?? NOW - 10),
  ...fields,
})
const frozen: UnreachableNode = {
  ...{ node_id: 'b', monitoring_url: 'http://b', reason: 'silent', error: 'no answer in 3 s' },
}

interface Case {
  readonly facts: readonly NodeFacts[]
  readonly unreachable?: readonly UnreachableNode[]
  /** `severity code node subject` of each finding, and with a `>` of what stands under it. */
  readonly finds: readonly string[]
  /** The first sentences. */
  readonly says?: readonly string[]
  /** The evidence of the first. */
  readonly shows?: readonly string[]
}

const CASES: Readonly<Record<string, Case>> = {
  'a node that others missed while they were cut off': {
    facts: seeing([gonePeer('b', 40, { last_seen_at: NOW - 1, dial: REFUSED, ...lost() })]),
    finds: [],
  },
  'a node whose work others do': {
    facts: seeing([gonePeer('b', 40, { dial: REFUSED, ...lost() })]),
    finds: ['warning peer_vanished b b'],
    says: [
      'Node b of cluster alpha has been down for 40 s, without a clean shutdown: its process has ended.',
    ],
  },
  'the only node with a function, a queue and a service': {
    facts: seeing([
      gonePeer('b', 1_000, {
        ...lost({
          functions: [
            { name: 'stock.of', refused: 809 },
            { name: 'stock.put', refused: 0 },
          ],
          functions_count: 2,
          queues: [{ name: 'payments', cluster_id: 'alpha' }],
          services: ['web.shop'],
        }),
      }),
    ]),
    finds: [
      'critical peer_vanished b b',
      '> critical function_gone b stock.of',
      '> critical queue_away b payments',
      '> warning function_gone b stock.put',
      '> warning service_away b web.shop',
    ],
    says: [
      'Node b of cluster alpha has been down for 17 min, without a clean shutdown.',
      "No node is left with 'stock.of': 809 calls were refused.",
      "Queue 'payments' cannot be reached: no other node has it.",
      "No node is left with 'stock.put'.",
      'Service web.shop is no longer found: no other node announces it.',
    ],
  },
  'a function that one node misses and another one has': {
    facts: [
      ...seeing([
        gonePeer('b', 40, lost({ functions: [{ name: 'f', refused: 0 }], functions_count: 1 })),
      ]),
      sampleNode('c', {
        functions: [{ name: 'f', function_id: 'f', version: '1.0.0', resources: [] }],
      }),
    ],
    finds: ['warning peer_vanished b b'],
  },
  'a process that is stopped': {
    facts: seeing([silent('b', 20, { address: 'silent' })]),
    finds: ['critical event_loop_stalled b b'],
    says: [
      'Node b accepts connections but has not answered for 15 s: its event loop is blocked, or its process is stopped.',
    ],
  },
  'a process that is stopped, and that had ended and was started again before': {
    facts: seeing([
      silent('b', 20, { address: 'silent', dial: dial({ ...REFUSED, last_at: NOW - 60 }) }),
    ]),
    finds: ['critical event_loop_stalled b b'],
    shows: [
      'a: failure detection found it dead 15 s ago, its link is open and silent, and a further connection was accepted and not answered',
    ],
  },
  'a process that is stopped, as the one who asks sees it too': {
    facts: seeing([silent('b', 20, { address: 'silent' })]),
    unreachable: [frozen],
    finds: ['critical event_loop_stalled b b'],
  },
  'a cluster that is cut off, seen from the larger side': {
    facts: seeing(
      [silent('b', 20, { cluster_id: 'gamma' }), silent('c', 17, { cluster_id: 'gamma' })],
      { members: { total: 5, failed: 2 } },
    ),
    unreachable: [
      { ...frozen, reason: 'timeout' },
      { ...frozen, node_id: 'c', reason: 'timeout' },
    ],
    finds: [
      'critical cluster_lost b gamma',
      '> warning peer_vanished b b',
      '> warning peer_vanished c c',
      '> warning monitoring_unreachable b b',
      '> warning monitoring_unreachable c c',
    ],
    says: [
      'Cluster gamma is unreachable: both of its nodes were lost within 3 s. This side sees 3 of 5 nodes.',
    ],
  },
  'nodes of several clusters that are lost at once, seen from the side that is cut off': {
    facts: seeing(
      [
        silent('b', 20, { cluster_id: 'beta' }),
        silent('c', 17, { cluster_id: 'beta' }),
        silent('d', 18, { cluster_id: 'gamma' }),
      ],
      { members: { total: 5, failed: 3 } },
    ),
    finds: [
      'critical nodes_cut_off b the fabric',
      '> critical cluster_lost b beta',
      '> warning peer_vanished b b',
      '> warning peer_vanished d d',
      '> warning peer_vanished c c',
    ],
    says: [
      '3 nodes were lost within 3 s, and nothing answers at their addresses. This side sees 2 of 5 nodes.',
    ],
  },
  'a machine that is gone with its nodes': {
    facts: seeing([silent('ws://10.0.0.7:1', 20), silent('ws://10.0.0.7:2', 18)], {
      members: { total: 9, failed: 2 },
    }),
    finds: [
      'warning nodes_cut_off ws://10.0.0.7:1 host 10.0.0.7',
      '> warning peer_vanished ws://10.0.0.7:1 ws://10.0.0.7:1',
      '> warning peer_vanished ws://10.0.0.7:2 ws://10.0.0.7:2',
    ],
    says: [
      '2 nodes of host 10.0.0.7 were lost within 2 s, and nothing answers at their addresses. This side sees 7 of 9 nodes.',
    ],
  },
  'processes of a cluster that were all killed': {
    facts: seeing(
      ['b', 'c'].map((id) => gonePeer(id, 20, { cluster_id: 'gamma', dial: REFUSED, ...lost() })),
    ),
    finds: [
      'critical cluster_lost b gamma',
      '> warning peer_vanished b b',
      '> warning peer_vanished c c',
    ],
    says: ['Cluster gamma is down: the processes of both its nodes ended within 1 s.'],
  },
  'two processes of a cluster that were killed, and others that were not': {
    facts: seeing([
      ...['b', 'c'].map((id) => gonePeer(id, 20, { dial: REFUSED, ...lost() })),
      samplePeer('d'),
    ]),
    finds: ['warning peer_vanished b b', 'warning peer_vanished c c'],
  },

  'a node that is back, and was not dialed since': {
    facts: seeing([
      samplePeer('b', {
        ...{ linked: false, link: null, liveness_since: NOW - 2 },
        dial: dial({ last_at: NOW - 9 }),
      }),
    ]),
    finds: [],
  },
  'a node that is back, and is being dialed': {
    facts: seeing([
      samplePeer('b', {
        ...{ linked: false, link: null, liveness_since: NOW - 9 },
        dial: dial({ last_at: NOW - 2, reason: 'dialing' }),
      }),
    ]),
    finds: [],
  },
  'a node that is there, and was dialed in vain since': {
    facts: seeing([
      samplePeer('b', { linked: false, link: null, liveness_since: NOW - 30, dial: dial({}) }),
    ]),
    finds: ['warning link_missing a a and b'],
  },
  'a node that was killed, and is taken for alive still': {
    facts: [
      ...seeing([refusing({ last_seen_at: NOW - 4 })]),
      sampleNode('b', { wall_clock: NOW - 5 }),
    ],
    finds: [],
  },
  'a node that lives on, and whose machine refuses connections from this one': {
    facts: seeing([refusing({ last_seen_at: NOW - 1 })]),
    finds: ['warning link_missing a a and b'],
  },
  'a node that answers all others, and over its link to this one nothing comes': {
    facts: seeing([samplePeer('b', { address: 'unanswered' })]),
    finds: ['warning link_missing a a and b'],
    says: ['Node a cannot reach b, although that node is alive.'],
  },
  'a node whose certificate has ended, as others see it': {
    facts: seeing([
      samplePeer('b', {
        ...{ linked: false, link: null, liveness: null, listed: false },
        dial: dial({
          source: 'seed',
          successes_total: 0,
          last_error:
            'Failed to connect to b after 3 attempts. Certificate of the other side refused: certificate has expired (CERT_HAS_EXPIRED)',
          failure: { code: 'certificate', tls_code: 'CERT_HAS_EXPIRED' },
        }),
      }),
    ]),
    finds: ['critical seed_unreachable a b'],
    says: [
      'Node a has not reached its configured peer b, and has no other link: the certificate of that node has expired (CERT_HAS_EXPIRED).',
    ],
  },

  'a certificate that ends in three weeks': {
    facts: [certified(NOW + 21 * DAY + 60)],
    finds: ['warning certificate_expiring a a'],
    says: [
      'The certificate of node a expires in 21 days, on 2023-12-05 22:14 UTC: from then on, clients and other nodes refuse it.',
    ],
  },
  'a certificate that ends in three days': {
    facts: [certified(NOW + 3 * DAY)],
    finds: ['critical certificate_expiring a a'],
  },
  'a certificate that ends in two months': { facts: [certified(NOW + 60 * DAY)], finds: [] },
  'an expired certificate': {
    facts: [certified(NOW - 60)],
    finds: ['critical certificate_expired a a'],
    says: [
      'The certificate of node a expired on 2023-11-14 22:12 UTC: clients and other nodes refuse it.',
    ],
  },

  'two nodes of one name': {
    facts: ['a', 'b'].map((id) =>
      sampleNode(id, {
        namesakes: { name: 'shop', nodes: [id === 'a' ? 'b' : 'a'], since: NOW - 90 },
      }),
    ),
    finds: ['warning name_shared a shop'],
    says: ["Two nodes have the name 'shop': a and b."],
  },
  'a node that takes the place of another': {
    facts: [
      sampleNode('a', {
        namesakes: { name: 'shop', nodes: ['b'], since: NOW - 9, answered_at: NOW - 8 },
      }),
    ],
    finds: [],
  },
  'a node with the name of another that goes on': {
    facts: [
      sampleNode('a', {
        namesakes: { name: 'shop', nodes: ['b'], since: NOW - 6, answered_at: NOW - 1 },
      }),
    ],
    finds: ['warning name_shared a shop'],
  },
  'a rolling upgrade': { facts: [mixed(300)], finds: ['info releases_mixed a releases'] },
  'an upgrade that goes on': {
    facts: [mixed(7_200)],
    finds: ['info releases_mixed a releases'],
    says: ['Nodes have run different releases for 2 h: 0.3.0 on c; 0.2.0 on a and b.'],
  },
  'an upgrade that somebody forgot': {
    facts: [mixed(9 * DAY)],
    finds: ['warning releases_mixed a releases'],
  },

  'a node that the fabric refuses for its token': {
    facts: [
      sampleNode('a', {
        refusals: [
          refusal({
            reason: 'credential_refused',
            detail: "node ws://x:7400 ('till'), by its own word: what it showed is no credential",
            particulars: { node: 'ws://x:7400', name: 'till' },
          }),
        ],
      }),
    ],
    finds: ['warning peer_refused ws://x:7400 ws://x:7400'],
    says: [
      "Node a rejects the credential of node ws://x:7400 ('till'), which connects from 10.0.0.9.",
    ],
  },
  'a program that shows a wrong token': {
    facts: [sampleNode('a', { refusals: [refusal({ reason: 'credential_refused' })] })],
    finds: [],
  },

  'a clock that is off, and a cluster out of reach for it': {
    facts: ['a', 'b', 'c'].map((id) =>
      sampleNode(id, {
        wall_clock: id === 'b' ? NOW + 180 : NOW,
        peers: ['a', 'b', 'c'].filter((other) => other !== id).map((other) => samplePeer(other)),
        ...(id === 'b' && {
          routes: {
            ...{ routes_active: 0, rejection_reasons: {} },
            destinations: [
              {
                ...{ cluster_id: 'gamma', nodes: 2, routes: 0 },
                ...{ plan_reason: 'no_fabric_path', planned_path: [] },
              },
            ],
          },
        }),
      }),
    ),
    finds: ['critical clock_skewed b b', '> warning cluster_unreachable b gamma'],
  },
}

function certified(expires_at: number): NodeFacts {
  return sampleNode('a', { certificates: [{ file: '/etc/mpreg/node.pem', expires_at }] })
}

function mixed(seconds: number): NodeFacts {
  const nodes = { '0.2.0': ['a', 'b'], '0.3.0': ['c'] }
  return sampleNode('a', { releases: { nodes, since: NOW - seconds } })
}

describe('a diagnosis of losses', () => {
  it.each(Object.entries(CASES))(
    'of %s',
    (_name, { facts, finds, says, shows, unreachable = [] }) => {
      const found = rootCauses(findingsOf(examine(facts, unreachable), []))
      const all = found.flatMap(({ consequences, finding }) => [
        { ...finding, hence: '' },
        ...consequences.map((one) => ({ ...one, hence: '> ' })),
      ])
      expect(
        all.map(
          ({ code, hence, node, severity, subject }) =>
            `${hence}${severity} ${code} ${node} ${subject}`,
        ),
      ).toEqual(finds)
      for (const { command, evidence, remedy, subjects, summary } of all) {
        expect(subjects.filter(({ text }) => !summary.includes(text))).toEqual([])
        expect(summary).toMatch(/\.$/)
        expect(remedy).toMatch(/\.$/)
        expect(command).not.toBe('')
        expect(evidence.length).toBeGreaterThan(0)
      }
      if (says !== undefined)
        expect(all.map(({ summary }) => summary).slice(0, says.length)).toEqual(says)
      if (shows !== undefined) expect(all[0]?.evidence).toEqual(shows)
    },
  )
})
