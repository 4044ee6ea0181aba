/** Finds security settings that are each valid on their own but have no effect in combination. */
import { maskCredentials } from '../base/index.ts'
import { keyIn, type Place } from './report.ts'
import type { Settings } from './schema.ts'

/**
 * Rejects credentials that contradict each other, and warns where a node is more open than its
 * settings suggest.
 */
export function checkCredentials(settings: Settings, place: Place): void {
  checkPeerSecrets(settings, place)
  checkPeerAdmission(settings, place)
  checkRights(settings, place.setting('tokenRights'))
  if (settings.monitoringTls && settings.tlsCertFile === null)
    place
      .setting('monitoringTls')
      .badValue(`needs a certificate: set ${keyIn(place, 'tlsCertFile')}`)
  warnOfUnused(settings, place)
  if ([...settings.peers, settings.connect ?? ''].some((url) => maskCredentials(url) !== url))
    place
      .setting(settings.peers.length > 0 ? 'peers' : 'connect')
      .warn(
        `a URL contains a credential, which would appear in reports: use ${keyIn(place, 'peerAuthToken')}`,
      )
}

/** Checks for peer credentials that are also given to tenants or clients. */
function checkPeerSecrets(settings: Settings, place: Place): void {
  const { apiKeys, authTokens, discoveryTenantCredentials } = settings
  const tenants = new Set(discoveryTenantCredentials.map(({ token }) => token))
  const clients = new Set([...Object.values(authTokens), ...Object.values(apiKeys)])
  for (const key of ['peerAuthTokens', 'peerApiKeys'] as const) {
    for (const [holder, secret] of Object.entries(settings[key])) {
      const at = place.setting(key).field(holder)
      if (tenants.has(secret))
        at.badValue(
          'is also the credential of a tenant, who could then join as a node: use another secret',
        )
      else if (clients.has(secret))
        at.warn('admits clients too: anyone who has it may join as a node')
    }
  }
}

/** Warns about gaps in the settings that control who may join as a node. */
function checkPeerAdmission(settings: Settings, place: Place): void {
  const { peerApiKeys, peerAuthTokens } = settings
  const clientKey = unlimitedCredentials(settings)
  if (Object.keys(peerAuthTokens).length + Object.keys(peerApiKeys).length > 0) {
    if (settings.peerAuthToken === null && settings.peerApiKey === null) {
      place
        .setting('peerAuthTokens')
        .warn(
          `requires a credential from other nodes, but this node has none to send to them: set ${keyIn(place, 'peerAuthToken')}`,
        )
    }
  } else if (settings.databaseUrl !== null) {
    // Replicas prove themselves through the database, and no other credential admits a node.
  } else if (clientKey !== undefined) {
    place
      .setting(clientKey)
      .warn(
        `admits nodes as well as clients: give nodes credentials of their own in ${keyIn(place, 'peerAuthTokens')}. Until then, a function that reads caller.credential or caller.identity answers 403 to calls that another node forwards`,
      )
  } else if (settings.discoveryTenantMode && !asksClientsForCredentials(settings)) {
    place
      .setting('discoveryTenantMode')
      .warn(
        `separates tenants, but anyone who connects without a credential may join as a node and see everything: set ${keyIn(place, 'peerAuthTokens')}`,
      )
  }
}

function asksClientsForCredentials({
  apiKeys,
  authTokens,
  tlsRequireClientCert,
}: Settings): boolean {
  return tlsRequireClientCert || Object.keys({ ...apiKeys, ...authTokens }).length > 0
}

/**
 * Returns the first setting that contains a credential not limited by `token_rights`. Only such
 * credentials admit nodes. A token file always counts, because the names in it can change.
 */
function unlimitedCredentials({
  apiKeys,
  authTokenFile,
  authTokens,
  tokenRights,
}: Settings): 'authTokens' | 'apiKeys' | 'authTokenFile' | undefined {
  const limits = fabricLimits(tokenRights)
  const isUnlimited = (name: string): boolean => !Object.hasOwn(limits, name)
  if (Object.keys(authTokens).some(isUnlimited)) return 'authTokens'
  if (Object.keys(apiKeys).some(isUnlimited)) return 'apiKeys'
  return authTokenFile === null ? undefined : 'authTokenFile'
}

/** Warns about settings that have no effect because a setting that they depend on is off. */
function warnOfUnused(settings: Settings, place: Place): void {
  const warnIf = (isUnused: boolean, key: keyof Settings, why: string): void => {
    if (isUnused) place.setting(key).warn(why)
  }
  const { monitoringLocalAccess, monitoringRequireToken } = settings
  warnIf(
    !monitoringLocalAccess && !monitoringRequireToken,
    'monitoringLocalAccess',
    `has no effect: ${keyIn(place, 'monitoringRequireToken')} is false`,
  )
  warnIf(
    !monitoringLocalAccess && monitoringRequireToken && !hasReaders(settings),
    'monitoringLocalAccess',
    `is off and no token may read: set ${keyIn(place, 'monitoringToken')}, or a role in ${keyIn(place, 'tokenRights')}`,
  )
  warnIf(
    settings.discoveryPolicyRules.length > 0 && !settings.discoveryPolicyEnabled,
    'discoveryPolicyRules',
    `have no effect: ${keyIn(place, 'discoveryPolicyEnabled')} is false`,
  )
  warnIf(
    settings.discoveryTenantCredentials.length > 0 && !settings.discoveryTenantMode,
    'discoveryTenantCredentials',
    `have no effect: ${keyIn(place, 'discoveryTenantMode')} is false`,
  )
  warnIf(
    settings.discoveryRateLimitRequestsPerMinute > 0 &&
      settings.discoveryRateLimitWindowSeconds === 0,
    'discoveryRateLimitRequestsPerMinute',
    `has no effect: ${keyIn(place, 'discoveryRateLimitWindowSeconds')} is 0`,
  )
}

/** Returns whether any token grants access to the monitoring service. */
function hasReaders(settings: Settings): boolean {
  const { monitoringReadToken, monitoringToken, tokenKeyFiles, tokenRights } = settings
  return (
    monitoringToken !== null ||
    monitoringReadToken !== null ||
    tokenKeyFiles.length > 0 ||
    Object.values(tokenRights).some(({ role }) => role !== null)
  )
}

/**
 * Returns the `token_rights` entries that limit what a token may do in the fabric. An entry that
 * has only a role applies to the monitoring service and does not restrict fabric access.
 */
export function fabricLimits<T extends Partial<Settings['tokenRights'][string]>>(
  tokenRights: Readonly<Record<string, T>>,
): Readonly<Record<string, T>> {
  return Object.fromEntries(
    Object.entries(tokenRights).filter(
      ([, { call = [], publish = [], role = null, subscribe = [] }]) =>
        role === null || call.length + publish.length + subscribe.length > 0,
    ),
  )
}

/** The `token_rights` key for callers whose identity no node has verified. */
export const UNPROVED = 'unproved'

/**
 * Checks the entries of `token_rights`. An entry that matches no token is reported, because it may
 * leave a token unrestricted that the operator believes to be limited.
 */
function checkRights(settings: Settings, place: Place): void {
  const { apiKeys, authTokenFile, authTokens, tokenKeyFiles, tokenRights } = settings
  const known = { ...apiKeys, ...authTokens }
  const hasCertificates = settings.tlsRequireClientCert || settings.monitoringTls
  const hasOthers = authTokenFile !== null || hasCertificates || tokenKeyFiles.length > 0
  for (const [name, { role }] of Object.entries(tokenRights)) {
    const entry = place.field(name)
    if (name === UNPROVED && Object.hasOwn(known, name))
      entry.badValue(
        'is reserved for callers whose identity cannot be verified: give your token another name',
      )
    if (role !== null && (name === UNPROVED || name.includes('/')))
      entry.badValue('cannot have a role: only tokens and keys of this cluster can')
    const isElsewhere = name === UNPROVED || name.includes('/') || hasOthers
    if (!isElsewhere && !Object.hasOwn(known, name))
      entry.warn(
        'does not restrict any client of this node, because the node has no token or key of this name',
      )
  }
}
