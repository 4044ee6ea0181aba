import { describe, expect, it } from 'vitest'
import { sampleCrypto, samplePublicKey } from '../../../../test/support/route-crypto.ts'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { RouteKeyAnnouncement } from '../../../core/wire/index.ts'
import { KeyGossip } from './key-gossip.ts'
import { KeyRegistry } from './key-registry.ts'

/**
 * Sets up a node of cluster moss, linked to one node each of lyon and oslo, with the clock at 100
 * Unix seconds.
 */
function setUp({
  pinning = false,
  sendTo = () => {},
}: {
  readonly pinning?: boolean
  readonly sendTo?: () => void
} = {}) {
  const env = createVirtualEnv({ seed: 1, startWall: 100 })
  const registry = new KeyRegistry({ clock: env.clock, crypto: sampleCrypto }, { pinning })
  const sent: {
    readonly at: number
    readonly to: readonly string[]
    readonly announcement: RouteKeyAnnouncement
  }[] = []
  const clusters = new Map([
    ['ws://lyon-1', 'lyon'],
    ['ws://oslo-1', 'oslo'],
    ['ws://moss-2', 'moss'],
  ])
  const gossip = new KeyGossip(
    {
      clock: env.clock,
      timers: env.timers,
      log: env.log,
      registry,
      links: {
        clusterOf: (nodeId) => clusters.get(nodeId),
        connected: () => [...clusters.keys()],
        sendTo(announcement, to) {
          sendTo()
          sent.push({ at: env.clock.wall(), to, announcement })
        },
      },
    },
    { clusterId: 'moss', ttlSeconds: 120, announceIntervalSeconds: 60 },
  )
  return { env, registry, gossip, sent }
}

function announcement(
  clusterId: string,
  more: Partial<RouteKeyAnnouncement> = {},
): RouteKeyAnnouncement {
  return {
    cluster_id: clusterId,
    keys: [{ key_id: 'k', public_key: samplePublicKey(1), added_at: 90, expires_at: null }],
    primary_key_id: 'k',
    advertised_at: 100,
    ttl_seconds: 120,
    ...more,
  }
}

describe('the sender of a key announcement', () => {
  it('is ignored if it is a node of another cluster', () => {
    const { gossip, registry } = setUp()
    expect(gossip.receive(announcement('lyon'), 'ws://oslo-1')).toBe('foreign_cluster')
    expect(registry.activeKeys('lyon')).toEqual([])
    expect(gossip.snapshot()).toMatchObject({
      applied_total: 0,
      refused_total: { foreign_cluster: 1 },
    })
  })

  it('makes the key resolvable if it is a node of the announced cluster', () => {
    const { gossip, registry } = setUp()
    expect(gossip.receive(announcement('lyon'), 'ws://lyon-1')).toBe('applied')
    expect(registry.keysOf('lyon')).toEqual({
      primary_key_id: 'k',
      keys: announcement('lyon').keys,
    })
  })
})

describe('a key announcement', () => {
  it.each([
    ['of an unknown node', announcement('lyon'), 'ws://nobody', 'unknown_sender'],
    ['that has expired', announcement('lyon', { advertised_at: -21 }), 'ws://lyon-1', 'expired'],
    ['without keys', announcement('lyon', { keys: [] }), 'ws://lyon-1', 'no_keys'],
    [
      'with too many keys',
      announcement('lyon', {
        keys: Array.from({ length: 17 }, () => announcement('lyon').keys[0]).flatMap(
          (key) => key ?? [],
        ),
      }),
      'ws://lyon-1',
      'oversized',
    ],
  ])('%s is refused', (_name, message, from, reason) => {
    const { gossip, registry } = setUp()
    expect(gossip.receive(message, from)).toBe(reason)
    expect(registry.clusterIds()).toEqual([])
  })

  it('is valid up to and including the moment it expires', () => {
    expect(
      setUp().gossip.receive(announcement('lyon', { advertised_at: -20 }), 'ws://lyon-1'),
    ).toBe('applied')
  })

  it('does not change a pinned cluster', () => {
    const { gossip, registry } = setUp({ pinning: true })
    registry.as('configured').register('lyon', { key_id: 'k', public_key: samplePublicKey(7) })
    expect(gossip.receive(announcement('lyon'), 'ws://lyon-1')).toBe('pinned')
    expect(registry.activeKeys('lyon').map(({ public_key }) => public_key)).toEqual([
      samplePublicKey(7),
    ])
  })

  it('can name only a known key as its primary key', () => {
    const { gossip, registry } = setUp()
    gossip.receive(announcement('lyon', { primary_key_id: 'absent' }), 'ws://lyon-1')
    expect(registry.keysOf('lyon')?.primary_key_id).toBeNull()
  })

  it('does not expire its keys when it expires itself, because keys have their own expiry', async () => {
    const { env, gossip, registry } = setUp()
    gossip.receive(announcement('lyon'), 'ws://lyon-1')
    await env.advance(3_600_000)
    expect(registry.activeKeys('lyon')).toHaveLength(1)
  })

  it('with only expired keys makes the cluster lapse', () => {
    const { gossip, registry } = setUp()
    const keys = announcement('lyon').keys.map((key) => ({ ...key, expires_at: 99 }))
    expect(gossip.receive(announcement('lyon', { keys }), 'ws://lyon-1')).toBe('applied')
    expect(registry.standing('lyon')).toBe('lapsed')
  })
})

describe("announcing the local cluster's keys", () => {
  it('happens at startup and then every interval, to all neighbours', async () => {
    const { env, gossip, registry, sent } = setUp()
    registry.as('configured').register('moss', { key_id: 'm', public_key: samplePublicKey(3) })
    gossip.start()
    await env.advance(125_000)
    expect(sent.map(({ at }) => at)).toEqual([100, 160, 220])
    expect(sent[1]).toEqual({
      at: 160,
      to: ['ws://lyon-1', 'ws://oslo-1', 'ws://moss-2'],
      announcement: {
        cluster_id: 'moss',
        keys: [{ key_id: 'm', public_key: samplePublicKey(3), added_at: 100, expires_at: null }],
        primary_key_id: 'm',
        advertised_at: 160,
        ttl_seconds: 120,
      },
    })
    gossip.stop()
    await env.advance(120_000)
    expect(sent).toHaveLength(3)
  })

  it('does not happen if the local cluster has no keys', async () => {
    const { env, gossip, registry, sent } = setUp()
    registry.as('configured').register('lyon', { public_key: samplePublicKey(3) })
    gossip.start()
    gossip.connected('ws://lyon-1')
    await env.advance(300_000)
    expect(sent).toEqual([])
  })

  it('continues after a failure', async () => {
    let failing = true
    const { env, gossip, registry, sent } = setUp({
      sendTo() {
        if (failing) throw new Error('no link')
      },
    })
    registry.as('configured').register('moss', { public_key: samplePublicKey(3) })
    gossip.start()
    failing = false
    await env.advance(60_000)
    expect(sent).toHaveLength(1)
    expect(gossip.snapshot()).toMatchObject({ announce_failures: 1, announced_total: 1 })
  })

  it('happens immediately for a new neighbour, and for all neighbours after a change', () => {
    const { gossip, registry, sent } = setUp()
    registry.as('configured').register('moss', { public_key: samplePublicKey(3) })
    gossip.start()
    gossip.connected('ws://lyon-1')
    gossip.announceChange()
    expect(sent.map(({ to }) => to.length)).toEqual([3, 1])
    registry.as('configured').rotate('moss', { public_key: samplePublicKey(4) })
    gossip.announceChange()
    expect(sent.map(({ announcement }) => announcement.keys.length)).toEqual([1, 1, 2])
  })
})
