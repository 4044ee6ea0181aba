/** Converts route settings into the form that the routing module expects. */
import { type Env, nameSet } from '../../../core/base/index.ts'
import {
  type RoutingSettings,
  readRouteKeys,
  type Settings,
  watchedFile,
} from '../../../core/settings/index.ts'
import {
  createFileKeyProvider,
  type KeyProvider,
  type PolicyDirectory,
  type RoutePolicy,
} from '../../../federation/routing/index.ts'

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

/** Returns the provider of route keys other than those in the settings. */
export function keyProviderOf(
  env: Env,
  { fabricRouteKeyFile: path, fabricRouteKeyProvider: given }: Settings,
): KeyProvider | null {
  if (given !== null || path === null) return given
  return createFileKeyProvider({
    file: watchedFile(path),
    log: env.log.scope('fabric.route_control'),
    parse: (text) => readRouteKeys(text, path),
  })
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
