import { describe, expect, it } from 'vitest'
import { resolveSettings } from './resolve.ts'
import type { SettingsInput } from './schema.ts'

const problems = (input: SettingsInput): string => {
  try {
    resolveSettings(input)
    return 'accepted'
  } catch (error) {
    return (error as Error).message
  }
}
const federation = (more: object) => ({
  federationConfig: { federationMode: 'explicit_bridging' as const, ...more },
})

describe('a * in a list', () => {
  it('is a wildcard in lists that allow or block names', () => {
    const policy = {
      blockedFunctionsCrossFederation: ['queue_*'],
      allowedFunctionsCrossFederation: ['shop.*'],
    }
    expect(
      problems(federation({ securityPolicy: policy, allowedForeignClusterIds: ['team-*'] })),
    ).toBe('accepted')
    expect(problems({ fabricRoutePolicy: { denyTags: ['secret-*'] } })).toBe('accepted')
  })

  it('is refused, with its location, where it would match nothing', () => {
    expect(problems(federation({ explicitBridges: [{ remoteClusterId: 'beta-*' }] }))).toContain(
      'explicitBridges[0].remoteClusterId: "beta-*" has a wildcard',
    )
    expect(problems({ fabricRouteNeighborPolicies: { neighborPolicies: { 'b*': {} } } })).toContain(
      'neighborPolicies.b*: "b*" has a wildcard',
    )
    expect(
      problems(federation({ securityPolicy: { blockedFunctionsCrossFederation: ['queue_?'] } })),
    ).toContain('blockedFunctionsCrossFederation[0]: "queue_?" has "?"')
    expect(problems({ discoveryResolverNamespaces: ['*.bank'] })).toContain(
      'discoveryResolverNamespaces[0]',
    )
  })

  it('at the end of a namespace is dropped, because a namespace already covers the names below it', () => {
    const { settings } = resolveSettings({
      discoveryResolverNamespaces: ['bank.*', 'shop'],
      discoverySummaryExportNamespaces: ['shop', '*'],
    })
    expect(settings.discoveryResolverNamespaces).toEqual(['bank', 'shop'])
    expect(settings.discoverySummaryExportNamespaces).toEqual([])
  })
})
