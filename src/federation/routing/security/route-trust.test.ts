import { describe, expect, it } from 'vitest'
import { sampleCrypto, samplePublicKey, sampleSeed } from '../../../../test/support/route-crypto.ts'
import { sampleAnnouncement, sampleWithdrawal } from '../../../../test/support/route-messages.ts'
import { createVirtualEnv, type VirtualEnv } from '../../../core/base/index.ts'
import type { RouteKeyAnnouncement } from '../../../core/wire/index.ts'
import type { KeyRefresh } from './key-provider.ts'
import { RouteTrust, type RouteTrustOptions } from './route-trust.ts'
import { DEFAULT_ROUTE_SECURITY } from './security-config.ts'

const STRICT = { ...DEFAULT_ROUTE_SECURITY, requireSignatures: true, allowEmbeddedKeys: false }
const NO_KEYS = { clusters: {} }

interface Parts {
  readonly provider?: KeyRefresh
  readonly store?: Map<string, string>
  sendTo?(announcement: RouteKeyAnnouncement): void
}

function node(
  env: VirtualEnv,
  clusterId: string,
  options: Partial<RouteTrustOptions>,
  { provider, store, sendTo }: Parts = {},
): RouteTrust {
  return new RouteTrust(
    {
      env,
      crypto: sampleCrypto,
      links: {
        clusterOf: (nodeId) => nodeId.slice(5).split('-')[0],
        connected: () => ['ws://neighbor-1'],
        sendTo: (message) => sendTo?.(message),
      },
      provider: provider ?? null,
      store:
        store === undefined
          ? null
          : { load: (key) => store.get(key), save: async (key, text) => void store.set(key, text) },
    },
    {
      clusterId,
      config: null,
      seed: null,
      keys: NO_KEYS,
      pinning: true,
      keyTtlSeconds: 120,
      keyAnnounceIntervalSeconds: 60,
      keyRefreshIntervalSeconds: 60,
      ...options,
    },
  )
}

const environment = () => createVirtualEnv({ seed: 1, startWall: 100 })

/**
 * Sets up two neighbours. Lyon signs its routes, and oslo requires signatures by known keys, which
 * it learns by gossip.
 */
function neighbours(env: VirtualEnv) {
  const oslo = node(env, 'oslo', { config: STRICT })
  const outcomes: string[] = []
  const lyon = node(
    env,
    'lyon',
    { seed: sampleSeed(1) },
    { sendTo: (message) => outcomes.push(oslo.receiveKeys(message, 'ws://lyon-1')) },
  )
  return { lyon, oslo, outcomes }
}

function keysOfCluster(trust: RouteTrust, clusterId: string) {
  return trust.keys()?.find(({ cluster_id }) => cluster_id === clusterId)
}

describe('keys sent before routes', () => {
  it('make a strict neighbour accept the routes', () => {
    const { lyon, oslo, outcomes } = neighbours(environment())
    const signed = lyon.signatures.sign(sampleAnnouncement('lyon bergen'))
    expect(oslo.signatures.verify(signed)).toBe('no_key')
    lyon.start()
    expect(outcomes).toEqual(['applied'])
    expect(oslo.signatures.verify(signed)).toBe('ok')
    lyon.connected('ws://oslo-1')
    expect(outcomes).toEqual(['applied', 'applied'])
  })
})

describe('rotation under load', () => {
  it('loses no route, because announcements signed during the rotation still verify', async () => {
    const env = environment()
    const { lyon, oslo } = neighbours(env)
    lyon.start()
    const verdicts = new Map<string, number>()
    const inFlight: ReturnType<typeof sampleAnnouncement>[] = []
    for (let step = 0; step < 600; step++) {
      if (step % 100 === 50) lyon.reconfigure({ seed: sampleSeed(2 + (step - 50) / 100) }, 20)
      inFlight.push(
        lyon.signatures.sign(
          sampleAnnouncement('lyon bergen', { at: env.clock.wall(), epoch: step }),
        ),
      )
      // Messages signed up to two seconds ago arrive now, after a key rotation that was announced
      // in the meantime.
      const arriving = inFlight.length > 20 ? inFlight.shift() : undefined
      if (arriving !== undefined) {
        const verdict = oslo.signatures.verify(arriving)
        verdicts.set(verdict, (verdicts.get(verdict) ?? 0) + 1)
      }
      await env.advance(100)
    }
    expect(Object.fromEntries(verdicts)).toEqual({ ok: 580 })
    expect(oslo.snapshot().signatures.refused_total).toEqual({})
    await env.advance(20_000)
    expect(
      keysOfCluster(oslo, 'lyon')
        ?.keys.filter(({ active }) => active)
        .map(({ public_key }) => public_key),
    ).toEqual([samplePublicKey(7)])
  })

  it('expires the old key after the overlap, locally and on neighbours', async () => {
    const env = environment()
    const { lyon, oslo } = neighbours(env)
    lyon.start()
    const old = lyon.signatures.sign(sampleWithdrawal('lyon bergen'))
    lyon.reconfigure({ seed: sampleSeed(2) }, 20)
    await env.advance(10_000)
    expect([lyon, oslo].map(({ signatures }) => signatures.verify(old))).toEqual(['ok', 'ok'])
    await env.advance(10_000)
    expect([lyon, oslo].map(({ signatures }) => signatures.verify(old))).toEqual([
      'bad_signature',
      'bad_signature',
    ])
  })
})

describe('reconfiguration', () => {
  it('keeps settings that are omitted, and clears those set to null', () => {
    const trust = node(environment(), 'moss', {
      config: STRICT,
      seed: sampleSeed(1),
      keys: {
        clusters: { lyon: { primary_key_id: null, keys: [{ public_key: samplePublicKey(3) }] } },
      },
    })
    trust.reconfigure({ config: null })
    expect(trust.snapshot().signatures).toMatchObject({
      config: DEFAULT_ROUTE_SECURITY,
      public_key: samplePublicKey(1),
    })
    expect(keysOfCluster(trust, 'lyon')?.standing).toBe('active')
    trust.reconfigure({ seed: null })
    expect(trust.snapshot().signatures.public_key).toBeNull()
    trust.reconfigure({ keys: null })
    expect([
      keysOfCluster(trust, 'lyon'),
      trust.receiveKeys(keysOf('lyon'), 'ws://lyon-1'),
    ]).toEqual([undefined, 'no_registry'])
    expect(trust.snapshot()).not.toHaveProperty('keys')
  })

  it("pins or unpins the operator's keys from then on", () => {
    const keys = {
      clusters: { lyon: { primary_key_id: null, keys: [{ public_key: samplePublicKey(3) }] } },
    }
    const trust = node(environment(), 'moss', { keys, pinning: false })
    expect(trust.receiveKeys(keysOf('lyon'), 'ws://lyon-1')).toBe('applied')
    trust.reconfigure({ pinning: true })
    expect(trust.receiveKeys(keysOf('lyon'), 'ws://lyon-1')).toBe('pinned')
    trust.reconfigure({ pinning: false })
    expect(trust.receiveKeys(keysOf('lyon'), 'ws://lyon-1')).toBe('applied')
  })

  it('switches verification and gossip to new keys immediately', () => {
    const sent: RouteKeyAnnouncement[] = []
    const env = environment()
    const listed = (byte: number) => ({
      clusters: {
        moss: {
          primary_key_id: null,
          keys: [{ key_id: `k${byte}`, public_key: samplePublicKey(byte) }],
        },
      },
    })
    const trust = node(env, 'moss', { keys: null }, { sendTo: (message) => sent.push(message) })
    trust.start()
    expect(sent).toEqual([])
    trust.reconfigure({ keys: listed(1) })
    trust.reconfigure({ keys: listed(2) })
    expect(sent.map(({ keys }) => keys.map(({ key_id }) => key_id))).toEqual([['k1'], ['k2']])
    const signed = node(env, 'moss', { seed: sampleSeed(1) }).signatures.sign(
      sampleAnnouncement('moss bergen'),
    )
    expect(trust.signatures.verify(signed)).toBe('bad_signature')
  })

  it('changes nothing if the signing key is invalid', () => {
    const trust = node(environment(), 'moss', { seed: sampleSeed(1) })
    const before = trust.snapshot()
    expect(() => trust.reconfigure({ seed: 'abc', config: STRICT, keys: null })).toThrow()
    expect(trust.snapshot()).toEqual(before)
  })

  it("keeps this node's key among its cluster's keys, using the configured entry if there is one", () => {
    const trust = node(environment(), 'moss', { seed: sampleSeed(1) })
    expect(keysOfCluster(trust, 'moss')).toMatchObject({
      pinned: false,
      keys: [{ source: 'own', primary: true, public_key: samplePublicKey(1) }],
    })
    trust.reconfigure({
      keys: {
        clusters: {
          moss: {
            primary_key_id: null,
            keys: [
              { key_id: 'z', public_key: samplePublicKey(2) },
              { key_id: 'mine', public_key: samplePublicKey(1) },
            ],
          },
        },
      },
    })
    expect(keysOfCluster(trust, 'moss')).toMatchObject({
      pinned: true,
      keys: [
        { key_id: 'mine', source: 'configured', primary: true },
        { key_id: 'z', source: 'configured', primary: false },
      ],
    })
  })
})

function keysOf(clusterId: string): RouteKeyAnnouncement {
  const keys = [{ key_id: 'k', public_key: samplePublicKey(5), added_at: 100, expires_at: null }]
  return { cluster_id: clusterId, keys, primary_key_id: 'k', advertised_at: 100, ttl_seconds: 120 }
}

describe('across a restart', () => {
  it('learned keys are restored', async () => {
    const env = environment()
    const store = new Map<string, string>()
    const before = node(env, 'moss', {}, { store })
    before.start()
    before.receiveKeys(keysOf('lyon'), 'ws://lyon-1')
    expect(await before.save()).toBe(1)
    before.stop()
    const after = node(env, 'moss', {}, { store })
    expect(await after.restore()).toBe(1)
    expect(keysOfCluster(after, 'lyon')?.standing).toBe('active')
    expect([
      before.snapshot().snapshot_saved_route_keys,
      after.snapshot().snapshot_restored_route_keys,
    ]).toEqual([1, 1])
    expect(after.snapshot().keys).toMatchObject({ clusters: 1, active_keys: 1 })
  })

  it('a broken store or snapshot does not prevent startup', async () => {
    const trust = node(
      environment(),
      'moss',
      {},
      { store: new Map([['fabric.route_keys.snapshot', '{']]) },
    )
    expect(await trust.restore()).toBe(0)
    const nowhere = node(environment(), 'moss', {})
    expect([await nowhere.restore(), await nowhere.save()]).toEqual([0, 0])
  })
})

describe('a key provider', () => {
  it('is called before the local keys are announced, and its changes are announced immediately', async () => {
    const env = environment()
    const sent: number[] = []
    let byte = 1
    const trust = node(
      env,
      'moss',
      { keyRefreshIntervalSeconds: 7 },
      {
        provider: (keys) => void keys.rotate('moss', { public_key: samplePublicKey(byte) }, 5),
        sendTo: ({ keys }) => sent.push(keys.length),
      },
    )
    trust.start()
    expect(sent).toEqual([1])
    byte = 2
    await env.advance(7_000)
    expect(sent).toEqual([1, 2])
    expect(trust.snapshot().provider).toMatchObject({ refreshes_total: 2 })
  })

  it('is not called without a registry', () => {
    let calls = 0
    const trust = node(environment(), 'moss', { keys: null }, { provider: () => void calls++ })
    trust.start()
    expect(calls).toBe(0)
  })
})
