/** Derives from the settings who may be a peer, and whose entries may enter the catalog. */
import { type NameSet, nameSet } from '../../base/index.ts'
import type { Settings } from '../../settings/index.ts'

/** Returns the other clusters whose entries may enter the catalog. */
export function clustersAdmitted({
  allowedForeignClusterIds,
  explicitBridges,
  federationMode,
}: Settings['federationConfig']): NameSet | 'any' {
  if (federationMode === 'permissive_bridging') return 'any'
  if (federationMode === 'strict_isolation') return new Set()
  return nameSet([
    ...allowedForeignClusterIds,
    ...explicitBridges.map(({ remoteClusterId }) => remoteClusterId),
  ])
}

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
