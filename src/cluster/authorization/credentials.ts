import type { Settings } from '../../core/settings/index.ts'

/**
 * If any credentials are configured, only a node that presents one may be a peer. The credential of
 * a replica is the key that it has registered in the database.
 */
export function isCredentialRequired({
  apiKeys,
  authTokenFile,
  authTokens,
  databaseUrl,
  peerApiKeys,
  peerAuthTokens,
  tlsRequireClientCert,
}: Settings): boolean {
  const named = [authTokens, apiKeys, peerAuthTokens, peerApiKeys]
  return (
    named.some((credentials) => Object.keys(credentials).length > 0) ||
    authTokenFile !== null ||
    databaseUrl !== null ||
    tlsRequireClientCert
  )
}
