import { describe, expect, it } from 'vitest'
import { loggingEnv } from '../../../../test/support/scripted-client.ts'
import { ClusterEndpoints } from './cluster-endpoints.ts'
import { clustersIn, endpointsIn, isSeedsOnly } from './cluster-map.ts'

const [A, B, C] = ['ws://a:1', 'ws://b:1', 'ws://c:1'] as const
const DOWN = new Error('down')

function setUp(seeds: string[], nodes: object[]) {
  const { env } = loggingEnv()
  const endpoints = new ClusterEndpoints(env.clock, {
    seeds,
    failureCooldownMs: 2_000,
    latencyWeight: 0.01,
    errorWeight: 50,
    healthStaleMs: 30_000,
    preferredRegion: undefined,
    preferredUrls: [],
  })
  endpoints.learn(endpointsIn({ nodes }))
  return { env, endpoints, urls: () => endpoints.candidates().map(({ url }) => url) }
}

describe('a cluster map', () => {
  it('yields each URL once, and skips whatever is malformed', () => {
    const nodes = [
      null,
      { node_id: '' },
      { node_id: 1 },
      {
        node_id: 'a',
        cluster_id: 'c',
        region: 'r',
        advertised_urls: [A, '', 1],
        load: { load_score: 7, active_clients: 2, status: 'draining' },
      },
      { node_id: B, load: { active_clients: 2 } },
      { node_id: C, load: { load_score: 3 } },
      { node_id: A },
    ]
    const plain = { clusterId: '', region: '', penalty: 0, isDrained: false }
    expect(endpointsIn({ nodes })).toMatchObject([
      {
        url: A,
        nodeId: 'a',
        clusterId: 'c',
        region: 'r',
        loadScore: 7,
        penalty: 5,
        isDrained: true,
      },
      { ...plain, url: B, loadScore: 0 },
      { ...plain, url: C, loadScore: 3 },
    ])
    expect([endpointsIn(null), isSeedsOnly({ seeds_only: true }), isSeedsOnly({})]).toEqual([
      [],
      true,
      false,
    ])
  })

  it('names the clusters that have exactly the wanted function', () => {
    const items = [
      { service_id: 'f', source_cluster: 'x' },
      { service_id: 'g', source_cluster: 'y' },
      { service_id: 'f' },
    ]
    expect(clustersIn({ items, ingress: { x: [A] } }, 'f')).toEqual([
      { cluster: 'x', ingress: [A] },
    ])
    expect(clustersIn({}, 'f')).toEqual([])
  })
})

describe('the endpoints of a cluster', () => {
  it('include a failed seed only when nothing else is left, after the rested ones', () => {
    const { endpoints, urls } = setUp([A, B], [{ node_id: C }])
    expect(urls()).toEqual([C, A, B])
    endpoints.failed(A, DOWN)
    expect(urls()).toEqual([C, B])
    endpoints.failed(C, DOWN)
    expect(urls()).toEqual([B, A])
    endpoints.undialable(B, DOWN)
    expect(urls()).toEqual([A])
  })

  it('explain why one is skipped, and for how long', async () => {
    const { endpoints, env, urls } = setUp(
      [],
      [C, B, A].map((node_id) => ({ node_id })),
    )
    await env.advance(100)
    endpoints.failed(B, DOWN)
    endpoints.undialable(A, DOWN)
    endpoints.failed('ws://stranger', DOWN)
    endpoints.undialable('ws://stranger', DOWN)
    await env.advance(1_900)
    expect(endpoints.explain((url) => url === C, C)).toMatchObject([
      {
        url: C,
        rank: 1,
        connected: true,
        carriesTopics: true,
        skipped: null,
        retryInMs: null,
        lastError: null,
      },
      {
        url: A,
        rank: null,
        carriesTopics: false,
        skipped: 'undialable',
        retryInMs: null,
        lastError: 'down',
      },
      { url: B, rank: null, skipped: 'cooling_down', retryInMs: 100, lastError: 'down' },
    ])
    expect(urls()).toEqual([C])
    await env.advance(100)
    expect(urls()).toEqual([C, B])
  })

  it('use a draining one only if it is the last', () => {
    const { endpoints, urls } = setUp(
      [],
      [{ node_id: A, load: { status: 'draining' } }, { node_id: B }],
    )
    expect([urls(), endpoints.isLeft(A)]).toEqual([[B, A], true])
    expect(endpoints.candidatesFor('f').map(({ url }) => url)).toEqual([B, A])
    endpoints.failed(B, DOWN)
    expect([urls(), endpoints.isLeft(A)]).toEqual([[A], false])
  })

  it('keep one that timed out, in last place', () => {
    const { endpoints, urls } = setUp([], [{ node_id: A }, { node_id: B }])
    endpoints.timedOut(A)
    expect([urls(), urls()]).toEqual([
      [B, A],
      [B, A],
    ])
  })
})
