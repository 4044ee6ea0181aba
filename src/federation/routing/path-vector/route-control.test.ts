import { describe, expect, it } from 'vitest'
import {
  type AnnouncementSample,
  sampleAnnouncement,
  sampleLink,
  sampleWithdrawal,
} from '../../../../test/support/route-messages.ts'
import { createVirtualEnv, type LogScope, silentLog } from '../../../core/base/index.ts'
import type { RouteAnnouncement } from '../../../core/wire/index.ts'
import { isWithdrawal, type RouteChange, type RouteMessage } from './ports.ts'
import {
  type RefusalRecord,
  RouteControl,
  type RouteControlDeps,
  type RouteControlOptions,
} from './route-control.ts'
import { DEFAULT_ROUTE_POLICY, type RoutePolicy } from './route-policy.ts'

const policy = (given: Partial<RoutePolicy>): RoutePolicy => ({ ...DEFAULT_ROUTE_POLICY, ...given })

interface Given {
  /** The linked nodes, named `cluster.number`. Defaults to one node each of oslo, voss and lyon. */
  readonly peers?: readonly string[]
  readonly options?: Partial<RouteControlOptions>
  readonly deps?: Partial<RouteControlDeps>
  readonly lines?: string[]
}

/** Sets up node `moss.1` with the clock at 100 Unix seconds. */
function setUp({
  peers = ['oslo.1', 'voss.1', 'lyon.1'],
  options = {},
  deps = {},
  lines,
}: Given = {}) {
  const log: LogScope =
    lines === undefined
      ? silentLog
      : { ...silentLog, debugOn: true, debug: (text) => lines.push(text) }
  const scopes: string[] = []
  const root: LogScope = {
    ...log,
    scope(name) {
      scopes.push(name)
      return log
    },
  }
  const env = createVirtualEnv({ seed: 1, startWall: 100, log: root })
  const linked = new Set(peers)
  const sent: { readonly message: RouteMessage; readonly targets: readonly string[] }[] = []
  const changes: RouteChange[] = []
  const refusals: RefusalRecord[] = []
  const clusterOf = (nodeId: string) => nodeId.split('.')[0]
  const control = new RouteControl(
    {
      env,
      neighbors: {
        clusterOf,
        connectedPeers: () =>
          Array.from(linked, (nodeId) => ({ nodeId, clusterId: clusterOf(nodeId) ?? '' })),
        linkMetrics: () => sampleLink(5),
        has: () => true,
      },
      transmitter: {
        send: (message, targets) => sent.push({ message, targets: [...targets].sort() }),
      },
      security: { verify: () => 'ok' },
      onRefused: (refusal) => refusals.push(refusal),
      ...deps,
    },
    {
      clusterId: 'moss',
      nodeId: 'moss.1',
      routeTtlSeconds: 30,
      announceIntervalSeconds: 10,
      ...options,
    },
  )
  control.observe((change) => changes.push(change))
  let epoch = 0

  return {
    env,
    control,
    linked,
    sent,
    changes,
    refusals,
    scopes,
    at: (seconds: number) => env.advance((seconds - env.clock.wall()) * 1000),
    announce(path: string, sample: AnnouncementSample = {}, from = `${path.split(' ')[0]}.1`) {
      const now = env.clock.wall()
      return control.receive(sampleAnnouncement(path, { at: now, epoch: ++epoch, ...sample }), from)
    },
    withdraw: (path: string, from = `${path.split(' ')[0]}.1`) =>
      control.receive(sampleWithdrawal(path, { at: env.clock.wall() }), from),
    /**
     * Returns a summary of the messages sent since the last call, such as `announce moss oslo
     * bergen -> voss.1 lyon.1`.
     */
    async sentNow() {
      await env.advance(1)
      return sent
        .splice(0)
        .map(
          ({ message, targets }) =>
            `${isWithdrawal(message) ? 'withdraw' : 'announce'} ${message.path.hops.join(' ')} -> ${targets.join(' ')}`,
        )
    },
  }
}

describe('an operator', () => {
  it('can withdraw the routes to a cluster until all routes are recomputed', async () => {
    const { announce, control, sentNow } = setUp()
    announce('oslo bergen')
    await sentNow()
    expect(control.receiversOf('bergen')).toEqual(['voss', 'lyon'])
    control.withdraw('bergen')
    expect(await sentNow()).toEqual(['withdraw moss oslo bergen -> lyon.1 voss.1'])
    announce('oslo bergen')
    expect(await sentNow()).toEqual([])
    expect([...control.withdrawn]).toEqual(['bergen'])
    expect(control.recompute()).toEqual({ expired: 0, destinations: 1 })
    expect(await sentNow()).toEqual(['announce moss oslo bergen -> lyon.1 voss.1'])
  })

  it('can re-announce the routes to one cluster while those to another stay withdrawn', async () => {
    const { announce, control, sentNow } = setUp()
    announce('oslo bergen')
    announce('oslo narvik')
    await sentNow()
    control.withdraw('bergen')
    control.withdraw('narvik')
    await sentNow()
    control.restore('narvik')
    expect(await sentNow()).toEqual(['announce moss oslo narvik -> lyon.1 voss.1'])
    expect([...control.withdrawn]).toEqual(['bergen'])
  })

  it('can re-announce routes that all neighbours already have, and drop expired ones', async () => {
    const { announce, at, control, sentNow } = setUp()
    announce('oslo bergen')
    announce('oslo narvik', { ttl: 2 })
    await sentNow()
    await at(105)
    expect(control.recompute()).toEqual({ expired: 1, destinations: 1 })
    expect(await sentNow()).toContain('announce moss oslo bergen -> lyon.1 voss.1')
  })

  it('can find out which clusters a policy would cut off', () => {
    const { announce, control } = setUp()
    announce('oslo bergen')
    announce('oslo narvik tromso')
    expect(control.refusedBy(policy({ maxHops: 2 }))).toEqual(['tromso'])
  })
})

describe('forwarding a route', () => {
  it('prepends the local cluster to the path, and sets the advertiser, a new epoch and the time', async () => {
    const { announce, sent, at } = setUp()
    await at(102)
    announce('oslo bergen', { epoch: 7, tags: ['silver', 'gold'], metrics: { latency_ms: 2 } })
    await at(102.5)
    expect(sent).toEqual([
      {
        message: {
          destination: { cluster_id: 'bergen' },
          path: { hops: ['moss', 'oslo', 'bergen'] },
          metrics: {
            hop_count: 2,
            latency_ms: 7,
            bandwidth_mbps: 0,
            reliability_score: 1,
            cost_score: 0,
          },
          advertiser: 'moss',
          advertised_at: 102,
          ttl_seconds: 30,
          epoch: 100_001,
          route_tags: ['silver', 'gold'],
          signature: '',
          public_key: '',
          signature_algorithm: 'ed25519',
        },
        targets: ['lyon.1', 'voss.1'],
      },
    ])
  })

  it('uses a single series of epochs, started from the clock', async () => {
    const { control, announce, withdraw, sent, env } = setUp()
    control.start()
    announce('oslo bergen')
    await env.advance(1)
    withdraw('oslo bergen')
    await env.advance(1)
    expect(sent.map(({ message }) => message.epoch)).toEqual([100_001, 100_002, 100_003])
  })
})

describe('a lost connection', () => {
  it('to the only node of a cluster removes and withdraws the routes of that cluster', async () => {
    const { control, linked, announce, sentNow } = setUp()
    announce('oslo bergen')
    announce('oslo')
    await sentNow()
    linked.delete('oslo.1')
    control.connectionLost('oslo.1')
    expect(control.table.select('bergen')).toBeUndefined()
    expect(await sentNow()).toEqual([
      'withdraw moss oslo bergen -> lyon.1 voss.1',
      'withdraw moss oslo -> lyon.1 voss.1',
    ])
  })

  it('to one of two nodes changes nothing', async () => {
    const { control, linked, announce, sentNow } = setUp({ peers: ['oslo.1', 'oslo.2', 'voss.1'] })
    announce('oslo bergen')
    await sentNow()
    linked.delete('oslo.1')
    control.connectionLost('oslo.1')
    expect(control.table.select('bergen')).toBeDefined()
    expect(await sentNow()).toEqual([])
    linked.delete('oslo.2')
    control.connectionLost('oslo.2')
    expect(await sentNow()).toEqual(['withdraw moss oslo bergen -> voss.1'])
  })

  it('is handled even when the node is no longer in the directory', async () => {
    const known = new Map([['oslo.1', 'oslo']])
    const { control, announce, sentNow } = setUp({
      deps: {
        neighbors: {
          clusterOf: (nodeId) => known.get(nodeId),
          connectedPeers: () => [{ nodeId: 'voss.1', clusterId: 'voss' }],
          linkMetrics: () => undefined,
          has: () => true,
        },
      },
    })
    announce('oslo bergen')
    await sentNow()
    known.clear()
    control.connectionLost('oslo.1')
    expect(await sentNow()).toEqual(['withdraw moss oslo bergen -> voss.1'])
  })

  it('to an unknown node is ignored', () => {
    const { control } = setUp({
      deps: {
        neighbors: {
          clusterOf: () => undefined,
          connectedPeers: () => [],
          linkMetrics: () => undefined,
          has: () => true,
        },
      },
    })
    expect(() => control.connectionLost('nobody')).not.toThrow()
  })
})

describe('the export policy', () => {
  const exportPolicy = policy({ allowedTags: new Set(['gold']) })

  it('blocks an announcement with the wrong tag', async () => {
    const { control, announce, sentNow } = setUp({ options: { exportPolicy, tags: ['silver'] } })
    expect(control.announceOwn()).toBe('export_policy')
    announce('oslo bergen', { tags: ['silver'] })
    expect(await sentNow()).toEqual([])
    expect(control.table.select('bergen')).toBeDefined()
  })

  it('allows an announcement with the right tag', async () => {
    const { control, announce, sentNow } = setUp({ options: { exportPolicy, tags: ['gold'] } })
    expect(control.announceOwn()).toBe('sent')
    announce('oslo bergen', { tags: ['gold'] })
    expect(await sentNow()).toEqual([
      'announce moss -> lyon.1 oslo.1 voss.1',
      'announce moss oslo bergen -> lyon.1 voss.1',
    ])
  })
})

describe('the export policy of a neighbour', () => {
  const closed = policy({ allowedDestinations: new Set() })
  const directory = { defaultPolicy: closed, neighborPolicies: new Map([['oslo', policy({})]]) }

  it('sends routes only to the neighbours that it allows', async () => {
    const { control, announce, sentNow } = setUp({ options: { exportNeighborPolicies: directory } })
    control.start()
    announce('voss bergen')
    expect(await sentNow()).toEqual([
      'announce moss -> oslo.1',
      'announce moss voss bergen -> oslo.1',
    ])
  })

  it('withdraws announced routes when it is set, and announces them again when it is removed', async () => {
    const { control, announce, sentNow } = setUp()
    announce('voss bergen')
    await sentNow()
    control.reconfigure({ exportNeighborPolicies: directory })
    expect(await sentNow()).toEqual(['withdraw moss voss bergen -> lyon.1'])
    control.reconfigure({ exportNeighborPolicies: null })
    expect(await sentNow()).toEqual(['announce moss voss bergen -> lyon.1'])
  })

  it('sends withdrawals only to neighbours that have the route', async () => {
    const { announce, withdraw, sentNow } = setUp({
      options: { exportNeighborPolicies: directory },
    })
    announce('voss bergen')
    await sentNow()
    withdraw('voss bergen')
    expect(await sentNow()).toEqual(['withdraw moss voss bergen -> oslo.1'])
  })
})

describe('a policy that changes at run time', () => {
  it('leaves an existing route in place and refuses the next announcement', () => {
    const { control, announce } = setUp()
    announce('oslo bergen')
    control.reconfigure({ policy: policy({ allowedTags: new Set(['gold']) }) })
    expect(control.table.select('bergen')).toBeDefined()
    expect(announce('oslo bergen', { epoch: 1e9 })).toBe('policy')
    expect(control.table.statistics().rejection_reasons).toEqual({ policy: 1 })
    control.reconfigure({ policy: null })
    expect(announce('oslo bergen', { epoch: 1e9 })).toBe('accepted')
  })

  it('keeps the settings that the change does not mention', async () => {
    const { control, announce, sentNow } = setUp({
      options: {
        exportPolicy: policy({ allowedTags: new Set(['gold']) }),
        stability: { holdDownSeconds: 5, flapThreshold: 0, suppressionWindowSeconds: 0 },
      },
    })
    control.reconfigure({ neighborPolicies: null })
    announce('oslo bergen')
    expect(await sentNow()).toEqual([])
    control.connectionLost('oslo.1')
    expect(announce('oslo bergen')).toBe('hold_down')
  })

  it('announces new tags at once', async () => {
    const { control, sent, env } = setUp()
    control.start()
    sent.length = 0
    control.reconfigure({ tags: ['metro'] })
    await env.advance(1)
    expect(sent.map(({ message }) => message.route_tags)).toEqual([['metro']])
  })
})

describe('a refused message', () => {
  it('is counted by its reason: a foreign advertiser, a bad signature, the policy of the neighbour', () => {
    const { control, announce, refusals } = setUp({
      options: {
        neighborPolicies: {
          defaultPolicy: policy({ denyTags: new Set(['lab']), maxHops: 3 }),
          neighborPolicies: new Map(),
        },
      },
      deps: {
        security: { verify: ({ signature }) => (signature === 'bad' ? 'no_key_verifies' : 'ok') },
      },
    })
    expect(announce('voss bergen', {}, 'oslo.1')).toBe('unauthorized')
    expect(
      control.receive({ ...sampleAnnouncement('oslo bergen'), signature: 'bad' }, 'oslo.1'),
    ).toBe('signature')
    expect(announce('oslo bergen', { tags: ['lab'] })).toBe('neighbor_policy')
    expect(announce('oslo a b bergen')).toBe('neighbor_policy')
    expect(announce('oslo a bergen')).toBe('accepted')
    expect(control.receive(sampleWithdrawal('voss bergen'), 'oslo.1')).toBe('unauthorized')
    expect(
      control.receive({ ...sampleWithdrawal('oslo bergen'), path: { hops: [] } }, 'oslo.1'),
    ).toBe('unauthorized')
    expect(
      control.receive({ ...sampleWithdrawal('oslo bergen'), signature: 'bad' }, 'oslo.1'),
    ).toBe('signature')
    expect(control.table.statistics()).toMatchObject({
      announcements_accepted: 1,
      announcements_rejected: 4,
      withdrawals_received: 3,
      withdrawals_applied: 0,
      rejection_reasons: { unauthorized: 3, signature: 2, neighbor_policy: 2 },
    })
    expect(refusals.at(-1)).toEqual({
      at: 100,
      kind: 'withdrawal',
      reason: 'signature',
      detail: 'no_key_verifies',
      destination: 'bergen',
      advertiser: 'oslo',
      sender: 'oslo.1',
    })
    expect(refusals.at(-4)).toMatchObject({
      reason: 'neighbor_policy',
      detail: 'too_many_hops',
    })
  })

  it('from an unknown node, or from the local cluster about itself, is ignored', () => {
    const { control, announce } = setUp({
      deps: {
        neighbors: {
          clusterOf: (id) => (id === 'x' ? undefined : id.split('.')[0]),
          connectedPeers: () => [],
          linkMetrics: () => undefined,
          has: () => true,
        },
      },
    })
    expect(announce('oslo bergen', {}, 'x')).toBe('ignored')
    expect(announce('moss', {}, 'moss.2')).toBe('ignored')
    expect(announce('moss oslo', {}, 'moss.1')).toBe('ignored')
    expect(control.snapshot()).toMatchObject({ unknown_senders: 1, own_cluster_messages: 2 })
    expect(control.table.statistics().announcements_rejected).toBe(0)
  })
})

describe('the announcement of the local cluster', () => {
  it('is sent at startup and every interval, and is withdrawn only by the last node of the cluster', async () => {
    const { control, sentNow, at } = setUp({ peers: ['oslo.1', 'moss.2'] })
    control.start()
    expect(await sentNow()).toEqual(['announce moss -> oslo.1'])
    await at(120.5)
    expect(await sentNow()).toEqual(['announce moss -> oslo.1', 'announce moss -> oslo.1'])
    control.stop(true)
    expect(await sentNow()).toEqual(['withdraw moss -> oslo.1'])
    await at(200)
    expect(await sentNow()).toEqual([])

    const other = setUp()
    other.control.start()
    await other.sentNow()
    other.control.stop(false)
    expect(await other.sentNow()).toEqual([])
  })

  it('is sent again after a failure', async () => {
    let failures = 2
    const sent: RouteMessage[] = []
    const send = (message: RouteMessage): void => {
      if (failures-- > 0) throw new Error('no room')
      sent.push(message)
    }
    const { control, at } = setUp({ deps: { transmitter: { send } } })
    control.start()
    await at(121)
    expect(sent).toHaveLength(1)
    expect(control.snapshot().announce_failures).toBe(2)
  })

  it('reports why it was not sent', () => {
    expect(setUp({ peers: [] }).control.announceOwn()).toBe('no_neighbor')
  })
})

describe('route propagation', () => {
  it('sends only the final state after many changes in one event loop turn', async () => {
    const { announce, withdraw, sentNow } = setUp()
    announce('oslo bergen')
    withdraw('oslo bergen')
    announce('lyon x bergen')
    announce('lyon bergen')
    announce('voss a b bergen')
    expect(await sentNow()).toEqual(['announce moss lyon bergen -> oslo.1 voss.1'])
    withdraw('lyon bergen')
    announce('lyon bergen', { epoch: 1e9 })
    expect(await sentNow()).toEqual([])
  })

  it('sends nothing for a route that is not the best, even when it is refreshed', async () => {
    const { announce, sentNow, at } = setUp()
    announce('oslo bergen')
    await sentNow()
    announce('voss a bergen')
    await at(110)
    announce('voss a bergen')
    expect(await sentNow()).toEqual([])
  })

  it('re-announces the best route when it is refreshed, at most once a second', async () => {
    const { announce, sentNow, at, sent } = setUp()
    announce('oslo bergen')
    await sentNow()
    await at(110)
    announce('oslo bergen')
    expect(await sentNow()).toEqual(['announce moss oslo bergen -> lyon.1 voss.1'])
    for (let i = 1; i <= 40; i++) {
      await at(110 + i / 20)
      announce('oslo bergen')
    }
    expect(sent.length).toBeLessThanOrEqual(2)
  })

  it('defers a refresh that arrives within the minimum gap until the gap is over', async () => {
    const { control, announce, sent, at } = setUp({ peers: ['oslo.1', 'voss.1'] })
    control.start()
    announce('oslo bergen')
    await at(100.5)
    announce('oslo bergen', { metrics: { latency_ms: 77 } })
    await at(103)
    const ofBergen = sent
      .map(({ message }) => message)
      .filter((message) => message.destination.cluster_id === 'bergen') as RouteAnnouncement[]
    expect(ofBergen.map(({ metrics }) => metrics.latency_ms)).toEqual([5, 82])
  })

  it('announces the alternative when the best route is withdrawn, and sends a withdrawal only to neighbours on its path', async () => {
    const { announce, withdraw, sentNow } = setUp()
    announce('oslo bergen')
    announce('voss a bergen')
    expect(await sentNow()).toEqual(['announce moss oslo bergen -> lyon.1 voss.1'])
    withdraw('oslo bergen')
    expect(await sentNow()).toEqual([
      'withdraw moss oslo bergen -> voss.1',
      'announce moss voss a bergen -> lyon.1 oslo.1',
    ])
    withdraw('voss a bergen')
    expect(await sentNow()).toEqual(['withdraw moss voss a bergen -> lyon.1 oslo.1'])
  })

  it('also announces the alternative when the best route expires', async () => {
    const { control, announce, sentNow, at, changes } = setUp()
    control.start()
    announce('oslo bergen', { ttl: 12 })
    announce('voss a bergen', { ttl: 18 })
    await sentNow()
    await at(113.5)
    expect(await sentNow()).toContain('announce moss voss a bergen -> lyon.1 oslo.1')
    await at(119.5)
    expect(await sentNow()).toContain('withdraw moss voss a bergen -> lyon.1 oslo.1')
    expect(changes.map(({ kind, reason }) => `${kind} ${reason}`)).toEqual([
      'gained announcement',
      'changed expired',
      'lost expired',
    ])
  })

  it('announces no longer a TTL than the route has left', async () => {
    const { announce, withdraw, sent, env, at } = setUp()
    announce('voss a bergen', { ttl: 30 })
    announce('oslo bergen', { ttl: 30 })
    await at(120.5)
    sent.length = 0
    withdraw('oslo bergen')
    await env.advance(1)
    expect(
      sent.flatMap(({ message }) => (isWithdrawal(message) ? [] : [message.ttl_seconds])),
    ).toEqual([10])
  })

  it('sends a new neighbour all relevant routes, without resending them to others', async () => {
    const { control, linked, announce, sentNow } = setUp()
    control.start()
    announce('oslo bergen')
    announce('voss rome')
    await sentNow()
    linked.add('rome.1')
    control.connected('rome.1')
    expect((await sentNow()).sort()).toEqual([
      'announce moss -> rome.1',
      'announce moss oslo bergen -> rome.1',
    ])
    expect(await sentNow()).toEqual([])
  })

  it('resends the routes to a neighbour that reconnects, since it has dropped them all', async () => {
    const { control, linked, announce, sentNow } = setUp()
    announce('oslo bergen')
    await sentNow()
    linked.delete('lyon.1')
    control.connectionLost('lyon.1')
    linked.add('lyon.1')
    control.connected('lyon.1')
    expect(await sentNow()).toEqual(['announce moss oslo bergen -> lyon.1'])
  })

  it('sends in batches, so that no event loop turn takes long', async () => {
    const { announce, sent, env } = setUp()
    for (let i = 0; i < 1000; i++) announce(`oslo d${i}`)
    let turns = 0
    for (let before = -1; sent.length > before; turns++) {
      before = sent.length
      await env.runUntil(() => sent.length > before, 0)
      expect(sent.length - before).toBeLessThanOrEqual(256)
    }
    expect(sent).toHaveLength(1000)
    expect(turns).toBeGreaterThan(3)
  })
})

describe('routes inside a cluster', () => {
  const peers = ['moss.2', 'moss.3', 'oslo.1', 'voss.1']

  it('are the same routes that other clusters get, sent to sibling nodes as well', async () => {
    const { announce, sentNow } = setUp({ peers })
    announce('oslo bergen')
    expect(await sentNow()).toEqual(['announce moss oslo bergen -> moss.2 moss.3 voss.1'])
  })

  it('that are learned from a sibling go through it, and are announced outside the cluster but not inside', async () => {
    const { control, announce, sentNow } = setUp({ peers })
    expect(announce('moss oslo bergen', {}, 'moss.2')).toBe('accepted')
    expect(control.table.select('bergen')).toMatchObject({
      path: ['moss', 'oslo', 'bergen'],
      nextHop: 'oslo',
      advertiser: 'oslo',
      learnedFrom: 'moss',
      via: 'moss.2',
      metrics: { hop_count: 2 },
    })
    expect(await sentNow()).toEqual(['announce moss oslo bergen -> voss.1'])
    expect(control.table.select('bergen', [], ['moss.2'])).toBeUndefined()
    expect(control.table.explainSelection('bergen').selected).toMatchObject({
      next_hop: 'oslo',
      via_node: 'moss.2',
    })
  })

  it("include the best route over this node's own links, even while a sibling has a better one", async () => {
    const { control, announce, sentNow } = setUp({ peers })
    announce('moss oslo bergen', { metrics: { hop_count: 2 } }, 'moss.2')
    announce('voss a bergen')
    expect(control.table.select('bergen')?.via).toBe('moss.2')
    expect(await sentNow()).toEqual([
      'announce moss voss a bergen -> moss.2 moss.3',
      'announce moss oslo bergen -> voss.1',
    ])
  })

  it("prefer this node's own link to a sibling's when both are equal", () => {
    const { control, announce } = setUp({ peers })
    announce('moss oslo bergen', { metrics: { hop_count: 2, latency_ms: 5 } }, 'moss.2')
    announce('oslo bergen')
    expect(control.table.select('bergen')).toMatchObject({ via: undefined })
    expect(control.table.select('bergen')?.metrics).toMatchObject({ hop_count: 2, latency_ms: 5 })
  })

  it('are removed when the sibling disconnects or withdraws them', async () => {
    const { control, linked, announce, withdraw, sentNow } = setUp({ peers })
    announce('moss oslo bergen', {}, 'moss.2')
    announce('moss oslo bergen', { epoch: 1 }, 'moss.3')
    await sentNow()
    expect(withdraw('moss oslo bergen', 'moss.2')).toBe('applied')
    expect(control.table.select('bergen')?.via).toBe('moss.3')
    expect(await sentNow()).toEqual([])
    linked.delete('moss.3')
    control.connectionLost('moss.3')
    expect(await sentNow()).toEqual(['withdraw moss oslo bergen -> voss.1'])
  })

  it('remain when this node loses its own link to the same cluster, and siblings are told of the loss', async () => {
    const { control, linked, announce, sentNow } = setUp({ peers })
    announce('moss oslo bergen', {}, 'moss.2')
    announce('oslo bergen')
    await sentNow()
    linked.delete('oslo.1')
    control.connectionLost('oslo.1')
    expect(control.table.select('bergen')?.via).toBe('moss.2')
    expect(await sentNow()).toEqual(['withdraw moss oslo bergen -> moss.2 moss.3'])
  })

  it("are withdrawn from siblings when the route over this node's link expires, even if a sibling has a better one", async () => {
    const { control, announce, sentNow, at } = setUp({ peers })
    control.start()
    announce('moss oslo bergen', { metrics: { hop_count: 2 }, ttl: 300 }, 'moss.2')
    announce('voss a bergen', { ttl: 12 })
    await sentNow()
    await at(114)
    expect(await sentNow()).toContain('withdraw moss voss a bergen -> moss.2 moss.3')
    expect(control.table.select('bergen')?.via).toBe('moss.2')
  })

  it("can be withdrawn without holding down the route over this node's own link", () => {
    const { control, announce, withdraw } = setUp({
      peers,
      options: { stability: { holdDownSeconds: 5, flapThreshold: 0, suppressionWindowSeconds: 0 } },
    })
    announce('moss oslo bergen', {}, 'moss.2')
    withdraw('moss oslo bergen', 'moss.2')
    expect(announce('oslo bergen')).toBe('accepted')
    expect(control.table.select('bergen')?.via).toBeUndefined()
  })

  it('must start with the local cluster, lead to their destination, and not loop back', () => {
    const { control, announce } = setUp({ peers })
    expect(announce('oslo bergen', {}, 'moss.2')).toBe('unauthorized')
    expect(announce('moss oslo moss bergen', {}, 'moss.2')).toBe('loop')
    expect(
      control.receive(
        { ...sampleAnnouncement('moss oslo'), destination: { cluster_id: 'rome' } },
        'moss.2',
      ),
    ).toBe('destination_mismatch')
    expect(announce('moss oslo bergen', { metrics: { cost_score: -1 } }, 'moss.2')).toBe(
      'invalid_metrics',
    )
  })

  it('are not sent to nodes without the extension', async () => {
    const some = setUp({
      deps: {
        neighbors: {
          clusterOf: (nodeId) => nodeId.split('.')[0],
          connectedPeers: () =>
            peers.map((nodeId) => ({ nodeId, clusterId: nodeId.split('.')[0] ?? '' })),
          linkMetrics: () => undefined,
          has: (nodeId) => nodeId === 'moss.3',
        },
      },
    })
    some.announce('oslo bergen')
    expect(await some.sentNow()).toEqual(['announce moss oslo bergen -> moss.3 voss.1'])
  })
})

describe('debug lines', () => {
  it('name the event, reason, destination, advertiser and sender, under their own scope', async () => {
    const lines: string[] = []
    const { control, scopes, announce, withdraw, at } = setUp({
      lines,
      options: {
        stability: { holdDownSeconds: 1, flapThreshold: 2, suppressionWindowSeconds: 50 },
      },
    })
    control.start()
    announce('oslo bergen')
    announce('voss bergen', {}, 'oslo.1')
    withdraw('oslo bergen')
    withdraw('oslo bergen')
    await at(102)
    announce('oslo bergen', { ttl: 1 })
    await at(104)
    announce('lyon rome')
    control.connectionLost('lyon.1')
    expect(scopes).toEqual(['fabric.route_control'])
    expect(lines).toEqual([
      'announcement accepted: reason=ok destination=bergen advertiser=oslo sender=oslo.1',
      'announcement rejected: reason=unauthorized destination=bergen advertiser=voss sender=oslo.1',
      'route hold-down: destination=bergen advertiser=oslo reason=lost',
      'withdrawal applied: reason=ok destination=bergen advertiser=oslo sender=oslo.1',
      'withdrawal ignored: reason=nothing_held destination=bergen advertiser=oslo sender=oslo.1',
      'announcement accepted: reason=ok destination=bergen advertiser=oslo sender=oslo.1',
      'route suppression: destination=bergen advertiser=oslo reason=expired',
      'route purged: destination=bergen advertiser=oslo reason=expired',
      'announcement accepted: reason=ok destination=rome advertiser=lyon sender=lyon.1',
      'route hold-down: destination=rome advertiser=lyon reason=lost',
      'neighbour removed: cluster=lyon node=lyon.1 routes=1 reason=connection_lost',
    ])
  })
})

describe('observers', () => {
  it('are notified only of best routes, and cannot disrupt each other or message handling', () => {
    const { control, announce, changes } = setUp()
    const end = control.observe(() => {
      throw new Error('observer')
    })
    announce('oslo bergen')
    announce('voss a bergen')
    announce('oslo bergen', { epoch: 1e9 })
    end()
    expect(changes.map(({ kind, destination }) => [kind, destination])).toEqual([
      ['gained', 'bergen'],
    ])
  })
})
