import { describe, expect, it } from 'vitest'
import {
  catalogSample,
  deltaSample,
  functionSample,
  nodeSample,
  profileSample,
  queueSample,
  SELF,
  topicSample,
} from '../../../../test/support/catalog-entries.ts'
import type {
  CatalogDelta,
  FunctionEntry,
  QueueEntry,
  ServiceEntry,
  TopicEntry,
} from '../../../core/wire/index.ts'
import { Announcer, type AnnouncerDeps, type Offer } from './announcer.ts'

function announcerSample(ttlSeconds = 120) {
  const { env, catalog } = catalogSample({}, { ttlSeconds })
  const published: CatalogDelta[] = []
  const offered = {
    functions: [] as Offer<FunctionEntry>[],
    topics: [] as Offer<TopicEntry>[],
    queues: [] as Offer<QueueEntry>[],
    services: [] as Offer<ServiceEntry>[],
    utilization: 0,
  }
  const {
    node_id: _n,
    cluster_id: _c,
    advertised_at: _a,
    ttl_seconds: _t,
    ...node
  } = nodeSample(SELF)
  const {
    node_id: _pn,
    cluster_id: _pc,
    advertised_at: _pa,
    ttl_seconds: _pt,
    ...profile
  } = profileSample()
  const offers: AnnouncerDeps['offers'] = {
    functions: () => offered.functions,
    node: () => node,
    topics: () => offered.topics,
    queues: () => offered.queues,
    services: () => offered.services,
    cacheProfile: () => ({ ...profile, utilization_percent: offered.utilization }),
  }
  const announcer = new Announcer(
    {
      env,
      catalog,
      offers,
      publish: (delta) => published.push(delta),
      targetHint: () => 1,
      queuedMessages: () => 0,
    },
    { nodeId: SELF, clusterId: 'moss', ttlSeconds, gossipIntervalSeconds: 1 },
  )
  return { env, catalog, published, offered, announcer }
}

function offer<E extends { ttl_seconds: number }>({
  ttl_seconds: _,
  ...entry
}: E): Omit<E, 'ttl_seconds'> {
  return entry
}

describe('announcer', () => {
  it('announces everything again when it is asked to', () => {
    const { announcer, offered, published } = announcerSample()
    offered.functions = [offer(functionSample('f')), offer(functionSample('g'))]
    announcer.start()
    const { beats } = announcer.snapshot()
    expect(announcer.announceAgain()).toBe(4)
    expect(published).toHaveLength(2)
    expect(published[1]?.functions).toHaveLength(2)
    expect(announcer.snapshot().beats).toBe(beats + 1)
  })

  it('announces everything at the start, in one delta', () => {
    const { catalog, published, offered, announcer } = announcerSample()
    offered.functions = [offer(functionSample('f', { resources: ['z', 'a'] }))]
    offered.topics = [offer(topicSample('s', ['a']))]
    announcer.start()
    expect(published).toHaveLength(1)
    expect(published[0]).toMatchObject({
      functions: [
        {
          identity: { name: 'f' },
          resources: ['a', 'z'],
          node_id: SELF,
          advertised_at: 100,
          ttl_seconds: 120,
        },
      ],
      topics: [{ subscription_id: 's', node_id: SELF }],
      nodes: [{ node_id: SELF }],
    })
    expect(catalog.functionsNamed('f')).toHaveLength(1)
    expect(catalog.local.version).toBe(1)
  })

  it('rpc improvement 32: announces services again before they expire, however short their TTL is', async () => {
    const { env, offered, published, announcer } = announcerSample()
    announcer.start()
    const service = {
      ...{
        name: 'feed',
        namespace: 'market',
        protocol: 'tcp',
        port: 1,
        targets: ['a'],
        scope: 'zone' as const,
      },
      tags: [],
    }
    const brief = {
      ...service,
      ...{ capabilities: [], metadata: {}, priority: 0, weight: 0, ttl_seconds: 3 },
    }
    offered.services = [brief]
    announcer.offer('services', brief)
    await env.advance(3_500)
    expect(
      published
        .filter(({ services }) => services.length > 0)
        .map(({ sent_at }) => Math.round(sent_at)),
    ).toEqual([100, 101, 102, 103])
    offered.services = []
    announcer.withdraw('services', brief)
    await env.advance(0)
    published.length = 0
    await env.advance(3_000)
    expect(published.filter(({ services }) => services.length > 0)).toEqual([])
  })

  it('combines the registrations of one event loop turn into one delta, together with the local node', async () => {
    const { env, published, offered, announcer } = announcerSample()
    offered.functions = [offer(functionSample('early'))]
    announcer.changed('functions')
    announcer.start()
    published.length = 0
    for (const name of ['a', 'b', 'c']) {
      offered.functions = [...offered.functions, offer(functionSample(name))]
      announcer.changed('functions')
    }
    await env.advance(0)
    expect(published.map((delta) => [delta.functions.length, delta.nodes.length])).toEqual([[3, 1]])
  })

  it('announces the addition or removal of one function, subscription or queue without scanning the others', async () => {
    const { env, catalog, published, offered, announcer } = announcerSample()
    const [kept, gone] = [offer(functionSample('kept')), offer(functionSample('gone'))]
    announcer.offer('functions', kept)
    offered.functions = [kept, gone]
    announcer.start()
    offered.functions = []
    announcer.offer('functions', offer(functionSample('added', { resources: ['z', 'a'] })))
    announcer.withdraw('functions', gone)
    announcer.offer('topics', offer(topicSample('s', ['a'])))
    announcer.offer('queues', offer(queueSample('brief')))
    announcer.withdraw('queues', offer(queueSample('brief')))
    await env.advance(0)
    expect(published).toHaveLength(2)
    expect(published[1]).toMatchObject({
      functions: [{ identity: { name: 'added' }, resources: ['a', 'z'] }],
      function_removals: [{ identity: { name: 'gone' } }],
      topics: [{ subscription_id: 's' }],
      queues: [],
      queue_removals: [],
      nodes: [{ node_id: SELF }],
    })
    expect(catalog.functionsNamed('kept')).toHaveLength(1)
  })

  it('counts a function with a conflicting name until it is withdrawn', async () => {
    const { env, catalog, offered, announcer } = announcerSample()
    catalog.applyDelta(deltaSample({ functions: [functionSample('echo', { id: 'f1' })] }), 100, {
      kind: 'gossip',
      from: 'x',
    })
    announcer.start()
    const taken = offer(functionSample('echo', { id: 'f2' }))
    offered.functions = [taken]
    announcer.offer('functions', taken)
    await env.advance(0)
    expect(announcer.snapshot().functions_in_conflict).toBe(1)
    offered.functions = []
    announcer.withdraw('functions', taken)
    await env.advance(0)
    expect(announcer.snapshot().functions_in_conflict).toBe(0)
  })

  it('removes the previous key of a changed entry in the same delta that adds the new one', () => {
    const { published, offered, announcer } = announcerSample()
    offered.functions = [offer(functionSample('f', { resources: ['r'] }))]
    announcer.start()
    offered.functions = [offer(functionSample('f', { resources: ['r', 's'] }))]
    announcer.changed('functions')
    announcer.flush()
    expect(published.at(-1)).toMatchObject({
      functions: [{ resources: ['r', 's'] }],
      function_removals: [{ resources: ['r'] }],
    })
  })

  it('refreshes every entry before it expires, while followers of the record see only heartbeats', async () => {
    const { env, catalog, published, offered, announcer } = announcerSample()
    offered.functions = [offer(functionSample('f'))]
    offered.topics = [offer(topicSample('s', ['a']))]
    offered.queues = [offer(queueSample('q'))]
    announcer.start()
    const { version, beat } = catalog.local
    await env.advance(600_000)
    const stampsOf = (kind: 'functions' | 'topics' | 'queues' | 'nodes' | 'cache_profiles') => [
      100,
      ...published.slice(1).flatMap((delta) => delta[kind].map((entry) => entry.advertised_at)),
    ]
    for (const kind of ['functions', 'topics', 'queues', 'nodes', 'cache_profiles'] as const) {
      const stamps = stampsOf(kind)
      expect(stamps.length, kind).toBeGreaterThan(5)
      for (let i = 1; i < stamps.length; i++)
        expect((stamps[i] as number) - (stamps[i - 1] as number), kind).toBeLessThan(80)
    }
    expect(stampsOf('functions').length).toBeLessThan(12)
    expect(catalog.local.version).toBe(version)
    expect(catalog.local.beat - beat).toBeGreaterThanOrEqual(18)
    expect(announcer.snapshot()).toMatchObject({ running: true, changes_published: 1 })
  })

  it('finds unreported changes on its next scan', async () => {
    const { env, published, offered, announcer } = announcerSample()
    offered.queues = [offer(queueSample('q'))]
    announcer.start()
    offered.queues = [offer(queueSample('q', { current_subscribers: 3, health: 'degraded' }))]
    await env.advance(3000)
    expect(published.some((delta) => delta.queues[0]?.current_subscribers === 3)).toBe(true)
  })

  it('announces its cache profile once per quarter of the TTL, however often the profile changes', async () => {
    const { env, catalog, published, offered, announcer } = announcerSample()
    announcer.start()
    for (let i = 0; i < 120; i++) {
      offered.utilization++
      await env.advance(1000)
    }
    expect(published.filter((delta) => delta.cache_profiles.length > 0).length).toBeLessThanOrEqual(
      5,
    )
    expect(catalog.local.version).toBeLessThanOrEqual(5)
  })

  it('holds back a function whose name is taken, and announces it when the name is free', async () => {
    const { env, catalog, published, offered, announcer } = announcerSample()
    catalog.applyDelta(
      deltaSample({ functions: [functionSample('echo', { id: 'f1', ttl_seconds: 10 })] }),
      100,
      {
        kind: 'gossip',
        from: 'x',
      },
    )
    offered.functions = [offer(functionSample('echo', { id: 'f2' })), offer(functionSample('fine'))]
    announcer.start()
    expect(published[0]?.functions.map((entry) => entry.identity.name)).toEqual(['fine'])
    expect(announcer.snapshot().functions_in_conflict).toBe(1)
    await env.advance(11_000)
    catalog.prune(env.clock.wall())
    await env.advance(3000)
    expect(catalog.findFunctions({ functionId: 'f2' })).toHaveLength(1)
    expect(announcer.snapshot().functions_in_conflict).toBe(0)
  })

  it('withdraws all entries when the node leaves, and then announces nothing more', async () => {
    const { env, catalog, published, offered, announcer } = announcerSample()
    offered.functions = [offer(functionSample('f'))]
    offered.topics = [offer(topicSample('s', ['a']))]
    offered.queues = [offer(queueSample('q'))]
    announcer.start()
    announcer.changed('functions')
    announcer.depart()
    expect(published.at(-1)).toMatchObject({
      functions: [],
      nodes: [],
      function_removals: [{}],
      topic_removals: ['s'],
      queue_removals: [{}],
      cache_profile_removals: [{}],
      node_removals: [{}],
    })
    expect(catalog.entriesOf(SELF)).toEqual([])
    const { length } = published
    await env.advance(300_000)
    expect(published).toHaveLength(length)
    expect(env.pendingTimers).toBe(0)
  })

  it('announces nothing when it is stopped', () => {
    const { catalog, published, announcer } = announcerSample()
    announcer.start()
    announcer.stop()
    expect(published).toHaveLength(1)
    expect(catalog.node(SELF)).toBeDefined()
  })
})
