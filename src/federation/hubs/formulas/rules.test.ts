/**
 * Tests the pure functions behind hubs: the registry, the three-tier hierarchy, zones, and the
 * subscriptions of clusters.
 */
import { describe, expect, it } from 'vitest'
import {
  type HierarchyHub,
  type HierarchyPolicy,
  hubRoute,
  hubRouteScore,
  hubUtilization,
  selectHub,
} from './hierarchy-rules.ts'
import { aggregateInterest, interestedIn } from './interest.ts'
import {
  assignHub,
  checkHub,
  discoverHubs,
  type HubRegistration,
  healthAfterAnswer,
  healthAfterFailure,
  isAssignmentHealthy,
  isHubHealthy,
  NEW_HUB_HEALTH,
} from './registry-rules.ts'
import { type HubZone, ZONE_DEFAULTS, zoneDepth, zoneLatencyMs, zoneOf, zonePath } from './zones.ts'

const OSLO = { latitude: 59.9, longitude: 10.8 }
const BERGEN = { latitude: 60.4, longitude: 5.3 }
const ROME = { latitude: 41.9, longitude: 12.5 }
const BOSTON = { latitude: 42.4, longitude: -71.1 }

function registered(id: string, more: Partial<HubRegistration> = {}): HubRegistration {
  const place = { tier: 'local', region: 'north', coordinates: OSLO } as const
  return {
    id,
    ...place,
    lastHeartbeatAt: 1000,
    ttlSeconds: 300,
    load: 0,
    health: NEW_HUB_HEALTH,
    ...more,
  }
}

const ids = (hubs: readonly { readonly id: string }[] | undefined) => hubs?.map(({ id }) => id)

const HIERARCHY_POLICY: HierarchyPolicy = {
  strategy: 'optimal',
  hopsMax: 10,
  latencyMsMax: 1000,
  loadMax: 0.8,
}

describe('a registry of hubs', () => {
  it('proposes no hub that has expired, is overloaded, or failed three times in a row', () => {
    let { health } = registered('a')
    for (let i = 0; i < 3; i++) health = healthAfterFailure(health)
    expect(health.score).toBeCloseTo(0.512)
    expect(isHubHealthy(registered('a', { health }), 1000)).toBe(false)
    expect(isHubHealthy(registered('a', { health: healthAfterAnswer(health) }), 1000)).toBe(true)
    expect(isHubHealthy(registered('a', { load: 0.9 }), 1000)).toBe(false)
    expect([isHubHealthy(registered('a'), 1300), isHubHealthy(registered('a'), 1301)]).toEqual([
      true,
      false,
    ])
  })

  it('lists the healthiest first, then the least loaded, then the nearest', () => {
    const hubs = [
      registered('far', { coordinates: BERGEN }),
      registered('busy', { load: 0.5 }),
      registered('ailing', { health: { score: 0.8, failures: 1 } }),
      registered('near'),
      registered('abroad', { coordinates: ROME }),
    ]
    expect(ids(discoverHubs(hubs, { coordinates: OSLO }, 1000))).toEqual([
      'near',
      'far',
      'busy',
      'ailing',
    ])
    expect(ids(discoverHubs(hubs, { region: 'south' }, 1000))).toEqual([])
  })

  it('assigns a cluster to a local hub, and to a regional one if none is near', () => {
    const regional = registered('regional', { tier: 'regional', coordinates: ROME })
    const busy = registered('busy', { load: 0.8 })
    const idle = registered('idle', { coordinates: BERGEN })
    expect(assignHub([regional, busy, idle], OSLO, 'proximity', 1000)?.id).toBe('busy')
    expect(assignHub([regional, busy, idle], OSLO, 'load_balanced', 1000)?.id).toBe('idle')
    expect(assignHub([regional], OSLO, 'optimal', 1000)?.id).toBe('regional')
    expect(assignHub([regional], BOSTON, 'optimal', 1000)).toBeUndefined()
    expect(isAssignmentHealthy({ expiresAt: 1000, quality: 0.6, successRate: 0.7 }, 1000)).toBe(
      false,
    )
  })

  it('reassigns the clusters of a hub after three failed health checks in a row', () => {
    const overloaded = registered('a', { load: 0.7 })
    const first = checkHub(overloaded, 0, 1000)
    expect(first).toMatchObject({ badChecks: 1, movesClusters: false })
    expect(checkHub(overloaded, 2, 1000)).toMatchObject({ badChecks: 0, movesClusters: true })
    expect(checkHub(registered('a'), 2, 1000)).toMatchObject({
      score: 1,
      badChecks: 0,
      movesClusters: false,
    })
  })
})

function hub(
  id: string,
  tier: HierarchyHub['tier'],
  region: string,
  more: Partial<HierarchyHub> = {},
): HierarchyHub {
  const sound = {
    isHealthy: true,
    utilization: 0.2,
    members: 0,
    membersMax: 10,
    latencyMs: 5,
    bandwidthMbps: 1000,
    reliability: 0.99,
  }
  return {
    id,
    tier,
    region,
    coordinates: region.startsWith('eu') ? OSLO : BOSTON,
    ...sound,
    ...more,
  }
}

describe('a hierarchy of hubs', () => {
  const hubs = [
    hub('oslo', 'local', 'eu-north'),
    hub('boston', 'local', 'us'),
    hub('eu', 'regional', 'eu'),
    hub('us', 'regional', 'us', { utilization: 0.6, bandwidthMbps: 100 }),
    hub('world', 'global', 'eu', { reliability: 0.95 }),
  ]
  const oslo = { region: 'eu-north', coordinates: OSLO }
  const boston = { region: 'us', coordinates: BOSTON }

  it('routes through a single hub within its range, and up and down the tiers to another region', () => {
    expect(ids(hubRoute(hubs, oslo, oslo)?.hubs)).toEqual(['oslo'])
    const route = hubRoute(hubs, oslo, boston)
    expect(ids(route?.hubs)).toEqual(['oslo', 'eu', 'world', 'us', 'boston'])
    expect(route).toMatchObject({
      latencyMs: 25,
      bandwidthMbps: 100,
      reliability: 0.95,
      load: 0.6,
      crossesContinents: true,
    })
    expect(route?.bottleneck.id).toBe('world')
    expect(route && hubRouteScore(route)).toBeCloseTo((0.95 * 1000 * 0.7 * 0.5 * 0.7) / 25)
  })

  it('has no route if a tier has no hub, or if the route is too long or too slow', () => {
    expect(hubRoute(hubs.slice(0, 4), oslo, boston)).toBeUndefined()
    expect(hubRoute(hubs, oslo, boston, { ...HIERARCHY_POLICY, hopsMax: 4 })).toBeUndefined()
    expect(hubRoute(hubs, oslo, boston, { ...HIERARCHY_POLICY, latencyMsMax: 24 })).toBeUndefined()
  })

  it('selects by strategy, and never an unhealthy or overloaded hub', () => {
    const idle = hub('idle', 'local', 'eu', { utilization: 0, members: 9, coordinates: ROME })
    const near = hub('near', 'local', 'eu', { utilization: 0.7 })
    expect(
      selectHub([idle, near], 'local', oslo, { ...HIERARCHY_POLICY, strategy: 'fastest' })?.id,
    ).toBe('near')
    expect(
      selectHub([idle, hub('full', 'local', 'eu', { utilization: 0.8 })], 'local', oslo)?.id,
    ).toBe('idle')
    expect(
      selectHub([hub('ill', 'local', 'eu', { isHealthy: false })], 'local', oslo),
    ).toBeUndefined()
  })

  it("rates a hub's utilization by its most heavily used resource", () => {
    expect(hubUtilization({ cpuPercent: 10, memoryGb: 8, inMbps: 100, outMbps: 4000 })).toBeCloseTo(
      0.4,
    )
  })
})

describe('zones', () => {
  const zone = (id: string, parent: string | undefined, center = OSLO): HubZone => ({
    id,
    parent,
    center,
    ...ZONE_DEFAULTS,
  })
  const zones = new Map(
    [
      zone('world', undefined),
      zone('eu', 'world'),
      zone('oslo', 'eu'),
      zone('rome', 'eu', ROME),
      zone('apart', undefined, BOSTON),
    ].map((one) => [one.id, one]),
  )

  it('are connected by a path through their lowest common ancestor', () => {
    expect(zonePath(zones, 'oslo', 'rome')).toEqual(['oslo', 'eu', 'rome'])
    expect(zonePath(zones, 'oslo', 'world')).toEqual(['oslo', 'eu', 'world'])
    expect(zonePath(zones, 'oslo', 'oslo')).toEqual(['oslo'])
    expect(zonePath(zones, 'oslo', 'apart')).toBeUndefined()
    expect(zoneDepth(zones)).toBe(3)
  })

  it('are matched to a location that they contain, or else by distance', () => {
    expect(zoneOf(zones, ROME)?.id).toBe('rome')
    expect(zoneOf(zones, { latitude: 30, longitude: -60 })?.id).toBe('apart')
    expect(zoneLatencyMs(zones.get('oslo') as HubZone, zones.get('eu') as HubZone)).toBe(100)
  })
})

describe('the subscriptions of clusters', () => {
  const patterns = new Map([
    ['oslo', ['orders.*', 'alerts.#']],
    ['rome', ['alerts.#']],
  ])

  it('are matched as patterns, not compared as text', () => {
    expect(interestedIn('orders.new', patterns)).toEqual(['oslo'])
    expect(interestedIn('alerts.fire.hall', patterns)).toEqual(['oslo', 'rome'])
    expect(interestedIn('orders.new.late', patterns)).toEqual([])
  })

  it('are counted once per pattern', () => {
    expect(aggregateInterest(patterns)).toMatchObject({
      total: 3,
      popular: ['alerts.#'],
      compressionRatio: 2 / 3,
    })
  })
})
