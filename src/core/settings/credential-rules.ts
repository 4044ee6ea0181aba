/** Finds security settings that are each valid on their own, but not in combination. */
import { maskCredentials } from '../base/index.ts'
import { keyIn, type Place } from './report.ts'
import { checkRights } from './rights-rules.ts'
import type { Settings } from './schema.ts'

/**
 * Rejects the settings with which a node would be more open than they suggest.
 * @param isGiven Returns whether the operator has written a setting.
 */
export function checkCredentials(
  settings: Settings,
  isGiven: (key: keyof Settings) => boolean,
  place: Place,
): void {
  checkPeerCredentials(settings, place)
  checkRights(settings, place.setting('tokenRights'))
  if (settings.monitoringTls && settings.tlsCertFile === null)
    place
      .setting('monitoringTls')
      .badValue(`needs a certificate: set ${keyIn(place, 'tlsCertFile')}`)
  checkProtections(settings, isGiven, place)
  if ([...settings.peers, settings.connect ?? ''].some((url) => maskCredentials(url) !== url))
    place
      .setting(settings.peers.length > 0 ? 'peers' : 'connect')
      .warn(
        `a URL contains a credential, which would appear in reports: use ${keyIn(place, 'peerAuthToken')}`,
      )
}

/** Checks that nodes have secrets of their own, which no client or tenant knows. */
function checkPeerCredentials(settings: Settings, place: Place): void {
  const { apiKeys, authTokens, discoveryTenantCredentials, peerApiKeys, peerAuthTokens } = settings
  const holders = new Map([
    ...[authTokens, apiKeys].flatMap(Object.values).map((secret) => [secret, 'client'] as const),
    ...discoveryTenantCredentials.map(({ token }) => [token, 'tenant'] as const),
  ])
  for (const key of ['peerAuthTokens', 'peerApiKeys'] as const)
    for (const [name, secret] of Object.entries(settings[key]))
      if (holders.has(secret))
        place
          .setting(key)
          .field(name)
          .badValue(
            `is also the credential of a ${holders.get(secret)}, who could then join as a node: use another secret`,
          )
  const sent = (['peerAuthToken', 'peerApiKey'] as const).filter((key) => settings[key] !== null)
  if (Object.keys({ ...peerAuthTokens, ...peerApiKeys }).length === 0) {
    for (const key of sent.filter((one) => holders.has(settings[one])))
      place
        .setting(key)
        .badValue(
          `is the credential of a ${holders.get(settings[key])}, which admits no node: give the nodes a secret of their own, here and in ${keyIn(place, `${key}s`)}`,
        )
  } else if (sent.length === 0) {
    place
      .setting('peerAuthTokens')
      .warn(
        `requires a credential from other nodes, but this node has none to send to them: set ${keyIn(place, 'peerAuthToken')}`,
      )
  }
}

/** Rejects a protection that has no effect, unless the operator has written that it is off. */
function checkProtections(
  settings: Settings,
  isGiven: (key: keyof Settings) => boolean,
  place: Place,
): void {
  const switches = [
    ['discoveryPolicyRules', 'discoveryPolicyEnabled'],
    ['discoveryTenantCredentials', 'discoveryTenantMode'],
  ] as const
  for (const [key, on] of switches)
    if (settings[key].length > 0 && !settings[on] && !isGiven(on))
      place
        .setting(key)
        .badValue(`have no effect: set ${keyIn(place, on)} to true, or to false if you mean that`)
  const { monitoringLocalAccess, monitoringRequireToken } = settings
  const localAccess = place.setting('monitoringLocalAccess')
  if (!monitoringLocalAccess && !monitoringRequireToken)
    localAccess.badValue(
      `has no effect while ${keyIn(place, 'monitoringRequireToken')} is false: remove one of the two`,
    )
  else if (!monitoringLocalAccess && !hasReaders(settings))
    localAccess.warn(
      `is off and no token may read: set ${keyIn(place, 'monitoringToken')}, or a role in ${keyIn(place, 'tokenRights')}`,
    )
  const { discoveryRateLimitRequestsPerMinute, discoveryRateLimitWindowSeconds } = settings
  if (discoveryRateLimitRequestsPerMinute > 0 && discoveryRateLimitWindowSeconds === 0)
    place
      .setting('discoveryRateLimitRequestsPerMinute')
      .badValue(`has no effect: ${keyIn(place, 'discoveryRateLimitWindowSeconds')} is 0`)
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
