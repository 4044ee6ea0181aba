/** Derives from the settings who may be a peer, and whose entries may enter the catalog. */
import { type NameSet, nameSet } from '../../../core/base/index.ts'
import type { Settings } from '../../../core/settings/index.ts'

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
