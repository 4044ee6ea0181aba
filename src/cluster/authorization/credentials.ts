import { ANONYMOUS, type Settings } from '../../core/settings/index.ts'

/**
 * Returns whether the node tells its callers apart, so that they have names and another node must
 * prove itself. The credential of a replica is the key that it has registered in the database.
 */
export function isCredentialRequired(settings: Settings): boolean {
  return (
    hasTokens(settings) ||
    settings.databaseUrl !== null ||
    settings.tlsRequireClientCert ||
    Object.hasOwn(settings.tokenRights, ANONYMOUS)
  )
}

/** Returns whether the node has tokens or API keys, for clients or for nodes. */
export function hasTokens(settings: Settings): boolean {
  const { apiKeys, authTokenFile, authTokens, peerApiKeys, peerAuthTokens } = settings
  const named = [authTokens, apiKeys, peerAuthTokens, peerApiKeys]
  return authTokenFile !== null || named.some((credentials) => Object.keys(credentials).length > 0)
}
