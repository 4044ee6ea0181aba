import { describe, expect, it } from 'vitest'
import { type CacheProfile, selectNodes } from './selection.ts'

const LISBON = { latitude: 38.7, longitude: -9.1 }

function candidate(nodeId: string, profile: Partial<CacheProfile> = {}) {
  const usual = {
    region: '',
    coordinates: LISBON,
    utilization_percent: 10,
    avg_latency_ms: 5,
    reliability_score: 1,
  }
  return { nodeId, profile: { ...usual, ...profile } }
}
const chosen = (...given: Parameters<typeof selectNodes>) =>
  selectNodes(...given).map(({ nodeId }) => nodeId)
const geographic = { replication_policy: 'geographic', geographic_hints: [] } as const

describe('the choice of replica nodes', () => {
  const porto = candidate('porto', {
    region: 'us-west',
    coordinates: { latitude: 41.1, longitude: -8.6 },
  })
  const tokyo = candidate('tokyo', {
    region: 'eu-west',
    coordinates: { latitude: 35.7, longitude: 139.7 },
  })

  it('prefers the requested regions to nearer ones', () => {
    expect(chosen([porto, tokyo], geographic, LISBON, 1)).toEqual(['porto'])
    expect(
      chosen([porto, tokyo], { ...geographic, geographic_hints: ['eu-west'] }, LISBON, 1),
    ).toEqual(['tokyo'])
  })

  it('chooses no node without replication, and any node if all are full or unreliable', () => {
    expect(
      chosen([porto, tokyo], { ...geographic, replication_policy: 'none' }, LISBON, 2),
    ).toEqual([])
    const full = candidate('full', { utilization_percent: 96 })
    const shaky = candidate('shaky', { reliability_score: 0.4 })
    expect(chosen([full, shaky, porto], geographic, LISBON, 3)).toEqual(['porto'])
    expect(chosen([full, shaky], geographic, LISBON, 3)).toEqual(['shaky', 'full'])
  })

  it('ranks by free capacity first under the load-based strategy', () => {
    const near = candidate('near', { utilization_percent: 90 })
    const far = candidate('far', {
      utilization_percent: 5,
      coordinates: { latitude: -33.9, longitude: 151.2 },
    })
    expect(chosen([near, far], geographic, LISBON, 1)).toEqual(['near'])
    expect(
      chosen([near, far], { ...geographic, replication_policy: 'load_based' }, LISBON, 1),
    ).toEqual(['far'])
  })
})
