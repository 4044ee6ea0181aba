/** Converts route settings into the form that the routing module expects. */
import { nameSet } from '../../../core/base/index.ts'
import type { RoutingSettings } from '../../../core/settings/index.ts'
import type { PolicyDirectory, RoutePolicy } from '../../../federation/routing/index.ts'

/** Returns the operator's route policies. Those that are undefined are left unchanged. */
export function routePolicies(settings: RoutingSettings) {
  return {
    policy: policyOf(settings.fabricRoutePolicy),
    exportPolicy: policyOf(settings.fabricRouteExportPolicy),
    neighborPolicies: directoryOf(settings.fabricRouteNeighborPolicies),
    exportNeighborPolicies: directoryOf(settings.fabricRouteExportNeighborPolicies),
    stability: settings.fabricRouteStability,
    tags: settings.fabricRouteTags,
  }
}

type PolicySetting = RoutingSettings['fabricRoutePolicy']

function policyOf(setting: PolicySetting): RoutePolicy | null | undefined {
  return setting === null || setting === undefined ? setting : routePolicyOf(setting)
}

export function routePolicyOf(setting: NonNullable<PolicySetting>): RoutePolicy {
  const set = (names: readonly string[] | null) => (names === null ? null : nameSet(names))
  return {
    ...setting,
    allowedAdvertisers: set(setting.allowedAdvertisers),
    allowedDestinations: set(setting.allowedDestinations),
    allowedTags: set(setting.allowedTags),
    denyTags: set(setting.denyTags),
  }
}

function directoryOf(
  setting: RoutingSettings['fabricRouteNeighborPolicies'],
): PolicyDirectory | null | undefined {
  if (setting === null || setting === undefined) return setting
  const policies = Object.entries(setting.neighborPolicies).map(
    ([cluster, policy]) => [cluster, policyOf(policy) as RoutePolicy] as const,
  )
  return {
    defaultPolicy: policyOf(setting.defaultPolicy) ?? null,
    neighborPolicies: new Map(policies),
  }
}
