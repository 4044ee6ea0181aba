/**
 * Turns the given settings into those that a node runs with, by applying validation, defaults, and
 * the rules that involve several settings.
 */

import { isEncryptedUrl, memberAt } from '../base/index.ts'
import { createLogScopes, type LogScopes } from '../telemetry/index.ts'
import { checkCredentials } from './credential-rules.ts'
import { withDatabase } from './database-rules.ts'
import { withDevelopment } from './development-rules.ts'
import { withEnvironmentDefaults } from './environment.ts'
import { type AnySetting, checkFields, isObject, showFields } from './kinds.ts'
import { camelCase, keyIn, Place, snakeCase } from './report.ts'
import {
  checkAreaPolicy,
  checkKeyRegistry,
  checkKeySources,
  securityWarnings,
} from './routing-rules.ts'
import {
  type FederationConfig,
  type Settings,
  type SettingsInput,
  type Subsystem,
  sections,
  settingFields,
} from './schema.ts'
import { chosenMode } from './storage-structures.ts'
import { checkTls } from './tls-rules.ts'

export interface ResolveOptions {
  /**
   * The subsystems that this node has. Settings for any other subsystem cause a warning. Default:
   * all.
   */
  readonly subsystems?: ReadonlySet<Subsystem>
  /** The scopes that `log_debug_scopes` may name. Default: the components that every node has. */
  readonly logScopes?: LogScopes
}

export interface ResolvedSettings {
  readonly settings: Settings
  /** The warnings, one line each, to be logged once the logger exists. */
  readonly warnings: readonly string[]
}

/**
 * Validates and completes settings that are given in code, with keys in camelCase.
 * @throws {SettingsError} If any are invalid. The error lists every problem.
 */
export function resolveSettings(
  input: SettingsInput = {},
  options: ResolveOptions = {},
): ResolvedSettings {
  return resolveGiven(withEnvironmentDefaults(input), new Place('code'), options)
}

/**
 * Validates and completes settings from any source. `place` is their location in the document, and
 * `source` is the document's name in errors and warnings.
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
  const rawOf = (key: keyof Settings): unknown => memberAt(given, keyIn(place, key)) ?? null
  const settings = checked === undefined ? undefined : applyCrossRules(checked, rawOf, place)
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

/** Converts settings to their file form for display, with secrets masked and functions omitted. */
export function settingsDocument(settings: Settings): Record<string, unknown> {
  return showFields(settingFields, settings)
}

/** Applies the rules that involve several settings, and returns the final settings. */
function applyCrossRules(
  checked: Settings,
  rawOf: (key: keyof Settings) => unknown,
  place: Place,
): Settings {
  checkTls(checked, place)
  checkCredentials(checked, (key) => rawOf(key) !== null, place)
  if (place.style === 'file') checkCredentialNames(checked, place)
  checkRouting(checked, place)
  const areQueuesOff = !checked.enableDefaultQueue && rawOf('enableDefaultQueue') !== null
  if (areQueuesOff && checked.databaseUrl !== null)
    place
      .setting('enableDefaultQueue')
      .badValue(
        `cannot be off with ${keyIn(place, 'databaseUrl')}, because every replica serves the queues: remove it`,
      )
  const local = withDevelopment(
    checked,
    chosenMode(rawOf('persistenceConfig')) !== undefined,
    areQueuesOff,
    place,
  )
  return {
    ...withDatabase(local, rawOf('host') !== null || checked.development, place),
    federationConfig: resolveFederation(checked, place.setting('federationConfig')),
    dnsMaxTtlSeconds: Math.max(checked.dnsMinTtlSeconds, checked.dnsMaxTtlSeconds),
  }
}

/**
 * Detects settings that were misplaced among credentials. In TOML, every line after `[auth_tokens]`
 * is a token, so `log_level = "DEBUG"` there would admit anyone who presents `DEBUG`. A one-word
 * name such as `peers` may be intentional, so it causes only a warning.
 */
function checkCredentialNames(checked: Settings, place: Place): void {
  for (const [key, { kind }] of Object.entries<AnySetting>(settingFields)) {
    const value = checked[key as keyof Settings]
    if (kind.secret !== true || kind.fields !== undefined || !isObject(value)) continue
    for (const name of Object.keys(value)) {
      if (!Object.hasOwn(settingFields, camelCase(name)) || snakeCase(name) !== name) continue
      const at = place.setting(key as keyof Settings).field(name)
      const advice =
        'is the name of a setting, but appears among credentials: write settings above the first [table]'
      if (name.includes('_')) at.badValue(advice)
      else at.warn(advice)
    }
  }
}

/**
 * Checks that the node really enforces what the federation configuration requires. A requirement
 * that nothing would enforce is rejected.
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
      'requires TLS, but the node listens without it: use only "wss://" and "tcps://" addresses in `listen`',
    )
  }
  if (requireMutualAuthentication && !(tlsRequireClientCert && isSecure)) {
    demand('requireMutualAuthentication').badValue(
      'requires client certificates: set `tls_require_client_cert`, and listen on "wss://" or "tcps://" only',
    )
  }
  if (requireMutualAuthentication && !tlsVerifyPeers) {
    demand('requireMutualAuthentication').badValue(
      'requires certificates on both sides, but `tls_verify_peers` is off',
    )
  }
  const kept = (value: number, otherwise: number, at: Place) => {
    if (value !== otherwise)
      at.badValue(
        `must be ${otherwise}: the node always retries a link while its peer is known, and monitors it continuously`,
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
  const { fabricLinkStateArea, fabricLinkStateAreaPolicy, fabricRouteKeyRegistry } = checked
  checkAreaPolicy(
    fabricLinkStateAreaPolicy,
    fabricLinkStateArea,
    place.setting('fabricLinkStateAreaPolicy'),
  )
  checkKeyRegistry(fabricRouteKeyRegistry, place.setting('fabricRouteKeyRegistry'))
  checkKeySources(checked, place)
  for (const { key, warning } of securityWarnings(checked, (name) => keyIn(place, name)))
    place.setting(key).warn(warning)
}

/** Hubs lead to other clusters, so a node with hubs must say which of them it accepts. */
function checkAcceptedClusters(
  { fabricHubs, federationConfig: config }: Settings,
  place: Place,
): void {
  const { allowedForeignClusterIds, explicitBridges, federationMode } = config
  if (fabricHubs.length === 0 || federationMode === 'permissive_bridging') return
  const isListed = allowedForeignClusterIds.length + explicitBridges.length > 0
  if (federationMode === 'explicit_bridging' && isListed) return
  place.badValue(
    `accepts no other cluster, but the hubs connect to other clusters: set ${keyIn(place, 'federationMode')} to "explicit_bridging" and list them in ${keyIn(place, 'allowedForeignClusterIds')}, or accept every cluster with "permissive_bridging"`,
  )
}

function resolveFederation(settings: Settings, place: Place): FederationConfig {
  const { clusterId, federationConfig: config } = settings
  checkAcceptedClusters(settings, place)
  checkFederationDemands(settings, place)
  const localClusterId = config.localClusterId || clusterId
  if (
    settings.fabricHubs.length === 0 &&
    config.federationMode === 'strict_isolation' &&
    config.explicitBridges.length + config.allowedForeignClusterIds.length > 0
  ) {
    place.badValue(
      'has bridges or allowed clusters, but its mode is "strict_isolation", which is the default: set its mode to "explicit_bridging", or remove them',
    )
  }
  if (localClusterId !== clusterId)
    place.badValue(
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

/** Returns one warning for each subsystem that the node lacks but that has non-default settings. */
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
      : [`this version has no ${subsystem}, so these settings have no effect: ${keys.join(', ')}`]
  })
}

/**
 * Returns the settings of a subsystem that differ from their defaults. Settings that are false are
 * ignored, because disabling something that is absent anyway needs no warning.
 */
function changedKeys(checked: Settings, subsystem: Subsystem): (keyof Settings)[] {
  const keys = Object.keys(sections[subsystem].fields) as (keyof Settings)[]
  return keys.filter(
    (key) =>
      checked[key] !== false &&
      JSON.stringify(checked[key]) !== JSON.stringify(settingFields[key].default),
  )
}
