import { describe, expect, it } from 'vitest'
import type { PeerSender } from '../../cluster/fabric/peers/links.ts'
import { createVirtualEnv } from '../../core/base/index.ts'
import { hubRole, hubSeeds, hubsInOrder } from './hub-role.ts'
import { Hubs } from './hubs.ts'

const HUBS = ['ws://hub-1:7400', 'ws://hub-2:7400', 'ws://hub-3:7400']

/**
 * Creates a node of cluster `own` and records what it does with its links. Every other node belongs
 * to the cluster named by its host.
 */
function node(role: 'hub' | 'leaf', own = 'oslo', list: readonly string[] = HUBS) {
  const env = createVirtualEnv({ seed: 1 })
  const linked = new Map<string, string>()
  const silent = new Set<string>()
  const dead = new Set<string>()
  /** The number of bytes received from each node. */
  const received = new Map<string, number>()
  const done: string[] = []
  const announced: (readonly [readonly string[], readonly string[]])[] = []
  const clusterOf = (id: string) => (linked.has(id) ? new URL(id).hostname : undefined)
  const links = {
    connected: () => [...linked.keys()].sort(),
    connectedWith: (extension: string) =>
      [...linked.keys()]
        .sort()
        .filter((id) => extension === 'sync/1' || linked.get(id) === extension),
    has: (id: string, extension: string) => linked.get(id) === extension,
    clusterOf,
    receivedBytes: (id: string) => received.get(id) ?? 0,
    bufferedBytes: () => 0,
  } as unknown as PeerSender
  const end = (what: string) => (id: string) => {
    done.push(`${what} ${id}`)
    linked.delete(id)
    hubs.lost(id)
  }
  const hubs = new Hubs(
    {
      env,
      links,
      resolve: (url) => url,
      sendLinkedHubs: (leaves, others) => void announced.push([leaves, others]),
      sendHeartbeat(peers) {
        for (const id of peers) if (!silent.has(id)) hubs.heartbeatReceived(id)
      },
      dial(url) {
        done.push(`dial ${url}`)
        if (!dead.has(url)) link(url, 'hub/1')
      },
      giveUp: end('give up'),
      leave: end('leave'),
    },
    {
      role,
      nodeId: `ws://${own}:7400`,
      clusterId: own,
      hubs: list,
      seeds: hubSeeds(role, own, list, [`ws://${own}:7400`]),
    },
  )
  function link(id: string, as: string): void {
    linked.set(id, as)
    hubs.linked(id)
  }
  hubs.start()
  return { hubs, link, silent, dead, received, done, env, announced, lose: end('lost') }
}

describe('a list of hubs', () => {
  it('is the same on all nodes, making a listed node a hub and every other node a leaf', () => {
    expect(hubRole(HUBS, ['ws://0.0.0.0:7400', 'ws://HUB-2:7400/'])).toBe('hub')
    expect(hubRole(HUBS, ['ws://hub-9:7400'])).toBe('leaf')
    expect(hubRole([], ['ws://hub-9:7400'])).toBeUndefined()
  })

  it('is tried in a different order by each cluster, so that clusters spread over the hubs', () => {
    const first = new Map<string, number>()
    for (let i = 0; i < 300; i++) {
      const [hub = ''] = hubsInOrder(`c${i}`, HUBS)
      first.set(hub, (first.get(hub) ?? 0) + 1)
    }
    for (const hub of HUBS) expect(first.get(hub)).toBeGreaterThan(70)
  })

  it('can grow, and only the clusters that prefer the new hub switch', () => {
    for (let i = 0; i < 100; i++) {
      const more = hubsInOrder(`c${i}`, [...HUBS, 'ws://hub-4:7400'])
      expect(more.filter((hub) => HUBS.includes(hub))).toEqual(hubsInOrder(`c${i}`, HUBS))
    }
  })
})

describe('a leaf', () => {
  const [first = '', second = '', third = ''] = hubsInOrder('oslo', HUBS)

  it('shares its whole catalog with its cluster, but not with its hubs', () => {
    const { hubs, link } = node('leaf')
    link('ws://oslo:7401', 'leaf/1')
    link(first, 'hub/1')
    expect(hubs.meshLinks.connected()).toEqual(['ws://oslo:7401'])
    expect(hubs.uplinks()).toEqual([first])
  })

  it('uses its first hub, and switches to the second immediately when that link is lost', () => {
    const { hubs, link, lose } = node('leaf')
    link(second, 'hub/1')
    link(first, 'hub/1')
    expect(hubs.uplinks()).toEqual([first, second])
    lose(first)
    expect(hubs.uplinks()).toEqual([second])
    expect(hubs.snapshot().takeovers).toBeGreaterThan(0)
  })

  it('switches away from an unresponsive hub, and then closes the link to it', async () => {
    const { done, env, hubs, link, silent } = node('leaf')
    link(first, 'hub/1')
    link(second, 'hub/1')
    await env.advance(10_000)
    expect(done).toEqual([])
    silent.add(first)
    await env.advance(4_000)
    expect(hubs.uplinks()[0]).toBe(second)
    await env.advance(1_000)
    expect(done[0]).toBe(`give up ${first}`)
  })

  it('links to a third hub while one of its two is down, and drops that link when both are back', async () => {
    const { done, env, hubs, link, lose } = node('leaf')
    link(first, 'hub/1')
    link(second, 'hub/1')
    lose(first)
    await env.advance(5_000)
    expect(hubs.uplinks()).toEqual([second, third])
    link(first, 'hub/1')
    await env.advance(40_000)
    expect(done).toEqual([`lost ${first}`, `dial ${third}`, `leave ${third}`])
    expect(hubs.uplinks()).toEqual([first, second])
  })

  it('finds the remaining hubs, however many earlier ones in its list are down', async () => {
    const many = Array.from({ length: 8 }, (_, i) => `ws://hub-${i}:7400`)
    const order = hubsInOrder('oslo', many)
    const { dead, env, hubs } = node('leaf', 'oslo', many)
    for (const hub of order.slice(0, 6)) dead.add(hub)
    await env.advance(15_000)
    expect(hubs.uplinks()).toEqual(order.slice(6))
  })

  it('keeps the link to a hub whose heartbeats are queued behind a large message', async () => {
    const { done, env, link, received, silent } = node('leaf')
    link(first, 'hub/1')
    link(second, 'hub/1')
    silent.add(first)
    for (let second = 0; second < 20; second++) {
      received.set(first, 1_000_000 * second)
      await env.advance(1_000)
    }
    expect(done).toEqual([])
    await env.advance(2_000)
    expect(done[0]).toBe(`give up ${first}`)
  })

  it('depends on no other hub if its own cluster contains one', async () => {
    const { done, env, hubs, link } = node('leaf', 'hub-1')
    link('ws://hub-2:7400', 'hub/1')
    link('ws://hub-1:7400', 'hub/1')
    await env.advance(10_000)
    expect([hubs.hasOwnHub(), hubs.uplinks(), hubs.snapshot().takeovers, done]).toEqual([
      true,
      [],
      0,
      [],
    ])
  })

  it('forwards nothing from one hub to another', () => {
    const { hubs, link } = node('leaf')
    link(first, 'hub/1')
    link(second, 'hub/1')
    expect(hubs.uplinkFor(['ws://oslo:7401'])).toBe(first)
    expect(hubs.uplinkFor(['ws://bergen:7400', second])).toBeUndefined()
  })

  it('sends publications to both hubs while they are partitioned from each other', () => {
    const { hubs, link } = node('leaf')
    link(first, 'hub/1')
    link(second, 'hub/1')
    hubs.linkedHubsReceived(first, [second, third])
    hubs.linkedHubsReceived(second, [first, third])
    expect(hubs.publicationHubs()).toEqual([first])
    hubs.linkedHubsReceived(first, [])
    expect(hubs.publicationHubs()).toEqual([first, second])
  })

  it('does not treat a node as a hub just because it claims to be one', () => {
    const { hubs, link } = node('leaf')
    link('ws://elsewhere:7400', 'hub/1')
    expect(hubs.uplinks()).toEqual([])
  })

  it('counts linked and lost hubs', () => {
    const { hubs, link, lose } = node('leaf')
    link(first, 'hub/1')
    link(second, 'hub/1')
    lose(second)
    expect(hubs.snapshot()).toMatchObject({
      hubs_registered: 2,
      hubs_deregistered: 1,
      hubs_linked: 1,
      hubs_configured: 3,
    })
  })
})

describe('a hub', () => {
  it('shares everything with the other hubs and its own cluster, but little with leaves', () => {
    const { hubs, link } = node('hub', 'hub-1')
    link('ws://hub-2:7400', 'hub/1')
    link('ws://hub-1:7401', 'leaf/1')
    link('ws://oslo:7400', 'leaf/1')
    link('ws://old:7400', '')
    expect(hubs.meshLinks.connected()).toEqual([
      'ws://hub-1:7401',
      'ws://hub-2:7400',
      'ws://old:7400',
    ])
    expect(hubs.snapshot()).toMatchObject({ hubs_linked: 1, leaves_linked: 1 })
    expect(hubs.uplinks()).toEqual([])
  })

  it('sends its leaves the list of hubs that it can reach whenever that list changes', () => {
    const { link, lose, announced } = node('hub', 'hub-1')
    link('ws://oslo:7400', 'leaf/1')
    link('ws://hub-2:7400', 'hub/1')
    link('ws://rome:7400', 'leaf/1')
    lose('ws://hub-2:7400')
    expect(announced).toEqual([
      [['ws://oslo:7400'], []],
      [['ws://oslo:7400'], ['ws://hub-2:7400']],
      [['ws://rome:7400'], ['ws://hub-2:7400']],
      [['ws://oslo:7400', 'ws://rome:7400'], []],
    ])
  })

  it('dials other hubs, and waits for all other nodes to dial it', () => {
    const { hubs } = node('hub', 'hub-1')
    expect(hubs.mayDial('ws://hub-3:7400')).toBe(true)
    expect(hubs.mayDial('ws://oslo:7400')).toBe(false)
  })
})
