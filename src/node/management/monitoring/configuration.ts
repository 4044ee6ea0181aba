/**
 * Summarizes the configuration: which policies exist, which of them are active, and any warnings
 * about them.
 */
import { createHash } from 'node:crypto'
import type { PolicySettings } from '../../../cluster/authorization/index.ts'
import { type Settings, settingsDocument } from '../../../core/settings/index.ts'
import { canonicalJson } from '../../../core/wire/index.ts'
import type { ConfigurationView } from '../../../observe/http-api/index.ts'

/**
 * @param changedAt When these settings took effect, in Unix seconds.
 * @param namespacePolicy The current namespace policy. Its rules can change while the node runs.
 */
export function configurationView(
  settings: Settings,
  changedAt: number,
  namespacePolicy: PolicySettings,
): ConfigurationView {
  const { defaultAllow, enabled, rules } = namespacePolicy
  const { federationConfig } = settings
  const bridges = federationConfig.explicitBridges
  const isBridging = federationConfig.federationMode === 'explicit_bridging'
  const security = federationConfig.securityPolicy
  const hasSecurity =
    security.allowedFunctionsCrossFederation.length +
      security.blockedFunctionsCrossFederation.length >
    0
  const routePolicies = [settings.fabricRoutePolicy, settings.fabricRouteExportPolicy].filter(
    (policy) => policy !== null,
  )
  const warnings =
    bridges.length > 0 && !isBridging
      ? [
          `${bridges.length} bridges are configured, but federation_mode is ${federationConfig.federationMode}`,
        ]
      : []
  return {
    policies_total: bridges.length + routePolicies.length + rules.length + Number(hasSecurity),
    policies_active:
      (isBridging ? bridges.length : 0) +
      routePolicies.length +
      (enabled ? rules.length : 0) +
      Number(hasSecurity),
    version: createHash('sha256')
      .update(
        canonicalJson({
          ...settingsDocument(settings),
          discovery_policy_enabled: enabled,
          discovery_policy_default_allow: defaultAllow,
          discovery_policy_rules: rules,
        }),
      )
      .digest('hex')
      .slice(0, 16),
    last_update: changedAt,
    pending_changes: 0,
    errors: [],
    warnings,
  }
}
