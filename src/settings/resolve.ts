/**
 * From what was given to the settings a node runs with: checks, defaults, and the rules that
 * concern several settings at once.
 */

import { isEncryptedUrl } from '../base/index.ts'
import { createLogScopes, type LogScopes } from '../telemetry/index.ts'
import { checkCredentials } from './credential-rules.ts'
import { withEnvironmentDefaults } from './environment.ts'
import { type AnySetting, checkFields, isObject, showFields } from './kinds.ts'
import { camelCase, keyIn, Place, snakeCase } from './report.ts'
import { checkAreaPolicy, checkKeyRegistry, securityWarnings } from './routing-rules.ts'
import {
  type FederationConfig,
  type Settings,
  type SettingsInput,
  type Subsystem,
  sections,
  settingFields,
} from './schema.ts'
import { strictIsolation } from './structures.ts'
import { checkTls } from './tls-rules.ts'

export interface ResolveOptions {
  /** Subsystems this node has; settings of another one get a warning. Default: all. */
  readonly subsystems?: ReadonlySet<Subsystem>
  /** What can be named in `log_debug_scopes`. Default: the components of every node. */
  readonly logScopes?: LogScopes
}

export interface ResolvedSettings {
  readonly settings: Settings
  /** One line each, to be logged once the log exists. */
  readonly warnings: readonly string[]
}

/**
 * Settings given in code, keys in camelCase.
 *
 * @throws SettingsError naming every problem.
 */
export function resolveSettings(
  input: SettingsInput = {},
  options: ResolveOptions = {},
): ResolvedSettings {
  return resolveGiven(withEnvironmentDefaults(input), new Place('code'), options)
}

/**
 * Settings from anywhere. `place` is where they stand in their document, `source` its name in
 * errors and warnings.
 */
export function resolveGiven(
  given: unknown,
  place: Place,
  options: ResolveOptions,
  source?: string,
): ResolvedSettings {
  const checked = isObject(given)
    ? checkFields(settingFields, given, place)
    : place.wrongType('an object of settings', given)
  const settings = checked === undefined ? undefined : settle(checked, place)
  place.throwProblems(source)
  if (checked === undefined || settings === undefined)
    throw new Error('settings were refused without a reason')

  for (const warning of (options.logScopes ?? createLogScopes()).warnings(
    settings.logDebugScopes,
  )) {
    place.setting('logDebugScopes').warn(warning)
  }
  const prefix = source === undefined ? '' : `${source}: `
  const missing = missingSubsystemWarnings(checked, place, options.subsystems).map(
    (warning) => prefix + warning,
  )
  return { settings, warnings: [...place.warningLines(source), ...missing] }
}

/** The settings as a file would have them, for display: secrets masked, functions left out. */
export function settingsDocument(settings: Settings): Record<string, unknown> {
  return showFields(settingFields, settings)
}

/** The rules that concern several settings. */
function settle(checked: Settings, place: Place): Settings {
  checkTls(checked, place)
  checkCredentials(checked, place)
  if (place.style === 'file') checkCredentialNames(checked, place)
  checkRouting(checked, place)
  return {
    ...checked,
    federationConfig: settleFederation(checked, place.setting('federationConfig')),
    dnsMaxTtlSeconds: Math.max(checked.dnsMinTtlSeconds, checked.dnsMaxTtlSeconds),
  }
}

/**
 * In TOML all lines below `[auth_tokens]` are tokens, settings that follow included: `log_level =
 * "DEBUG"` would admit whoever says DEBUG. Names of one word, such as `peers`, may be meant.
 */
function checkCredentialNames(checked: Settings, place: Place): void {
  for (const [key, { kind }] of Object.entries<AnySetting>(settingFields)) {
    const value = checked[key as keyof Settings]
    if (kind.secret !== true || kind.fields !== undefined || !isObject(value)) continue
    for (const name of Object.keys(value)) {
      if (!Object.hasOwn(settingFields, camelCase(name)) || snakeCase(name) !== name) continue
      const at = place.setting(key as keyof Settings).field(name)
      const advice =
        'is the name of a setting, but stands among credentials: write settings above the first [table]'
      if (name.includes('_')) at.badValue(advice)
      else at.warn(advice)
    }
  }
}

/**
 * What a federation demands must be what the node does: a demand that nothing enforces is refused.
 */
function checkFederationDemands(
  { federationConfig: config, listen, tlsOnly, tlsRequireClientCert, tlsVerifyPeers }: Settings,
  place: Place,
): void {
  const { requireEncryptedConnections, requireMutualAuthentication } = config.securityPolicy
  const demand = (key: string) => place.setting('securityPolicy').setting(key)
  const isSecure = tlsOnly || (listen.length > 0 && listen.every(isEncryptedUrl))
  if (requireEncryptedConnections && !isSecure) {
    demand('requireEncryptedConnections').badValue(
      'asks for TLS, but the node listens without: give "wss://" and "tcps://" addresses only in `listen`',
    )
  }
  if (requireMutualAuthentication && !(tlsRequireClientCert && isSecure)) {
    demand('requireMutualAuthentication').badValue(
      'asks for client certificates: set `tls_require_client_cert`, and listen on "wss://" or "tcps://" only',
    )
  }
  if (requireMutualAuthentication && !tlsVerifyPeers) {
    demand('requireMutualAuthentication').badValue(
      'asks for certificates on both sides, and `tls_verify_peers` is off',
    )
  }
  const kept = (value: number, otherwise: number, at: Place) => {
    if (value !== otherwise)
      at.badValue(
        `is always ${otherwise}: links are tried again as long as a peer is known, and watched all the time`,
      )
  }
  kept(config.connectionRetryAttempts, 3, place.setting('connectionRetryAttempts'))
  for (const [index, bridge] of config.explicitBridges.entries()) {
    const at = place.setting('explicitBridges').item(index)
    kept(bridge.retryAttempts, 3, at.setting('retryAttempts'))
    kept(bridge.healthCheckIntervalSeconds, 60, at.setting('healthCheckIntervalSeconds'))
  }
  kept(
    config.connectionHealthCheckIntervalSeconds,
    120,
    place.setting('connectionHealthCheckIntervalSeconds'),
  )
}

function checkRouting(checked: Settings, place: Place): void {
  const {
    fabricLinkStateArea,
    fabricLinkStateAreaPolicy,
    fabricRouteKeyFile,
    fabricRouteKeyProvider,
    fabricRouteKeyRegistry,
  } = checked
  checkAreaPolicy(
    fabricLinkStateAreaPolicy,
    fabricLinkStateArea,
    place.setting('fabricLinkStateAreaPolicy'),
  )
  checkKeyRegistry(fabricRouteKeyRegistry, place.setting('fabricRouteKeyRegistry'))
  if (fabricRouteKeyFile !== null && fabricRouteKeyProvider !== null) {
    place
      .setting('fabricRouteKeyFile')
      .badValue(`can not be given together with ${keyIn(place, 'fabricRouteKeyProvider')}`)
  }
  for (const { key, warning } of securityWarnings(checked, (name) => keyIn(place, name)))
    place.setting(key).warn(warning)
}

/** Hubs lead to other clusters: with them, all are accepted unless the settings say which. */
function acceptedClusters(
  { fabricHubs, federationConfig: config }: Settings,
  place: Place,
): FederationConfig {
  if (fabricHubs.length === 0 || config.federationMode !== 'strict_isolation') return config
  if (config === strictIsolation) return { ...config, federationMode: 'permissive_bridging' }
  place.badValue(
    'accepts no other cluster, and the hubs lead to others: set its mode to "permissive_bridging", or list the clusters',
  )
  return config
}

function settleFederation(settings: Settings, place: Place): FederationConfig {
  const { clusterId } = settings
  const config = acceptedClusters(settings, place)
  checkFederationDemands(settings, place)
  const localClusterId = config.localClusterId || clusterId
  if (
    config.federationMode === 'strict_isolation' &&
    config.explicitBridges.length + config.allowedForeignClusterIds.length > 0
  ) {
    place.warn(
      'its bridges and allowed clusters have no effect under "strict_isolation", which is the default mode',
    )
  }
  if (localClusterId !== clusterId)
    place.warn(
      `its local cluster "${localClusterId}" is not the cluster of the node, "${clusterId}"`,
    )
  const explicitBridges = config.explicitBridges.map((bridge) => {
    const local = bridge.localClusterId || localClusterId
    if (local === bridge.remoteClusterId)
      place.badValue(`Bridge cannot connect cluster to itself: "${local}"`)
    return {
      ...bridge,
      localClusterId: local,
      bridgeName: bridge.bridgeName || `bridge_${local}_to_${bridge.remoteClusterId}`,
    }
  })
  return { ...config, localClusterId, explicitBridges }
}

/** One line for each subsystem that is not there although a setting of it was changed. */
function missingSubsystemWarnings(
  checked: Settings,
  place: Place,
  present: ReadonlySet<Subsystem> | undefined,
): string[] {
  if (present === undefined) return []
  const absent = (Object.keys(sections) as Subsystem[]).filter(
    (subsystem) => !present.has(subsystem),
  )
  return absent.flatMap((subsystem) => {
    const keys = changedKeys(checked, subsystem).map((key) => keyIn(place, key))
    return keys.length === 0
      ? []
      : [`this version has no ${subsystem}; without effect: ${keys.join(', ')}`]
  })
}

/**
 * Settings that ask for something: switching off what is not there anyway is no reason for a
 * warning.
 */
function changedKeys(checked: Settings, subsystem: Subsystem): (keyof Settings)[] {
  const keys = Object.keys(sections[subsystem].fields) as (keyof Settings)[]
  return keys.filter(
    (key) =>
      checked[key] !== false &&
      JSON.stringify(checked[key]) !== JSON.stringify(settingFields[key].default),
  )
}
