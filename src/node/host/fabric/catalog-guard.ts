/** Decides which entries of other nodes the catalog accepts, and records those that it refuses. */

import {
  type CatalogDeps,
  type CatalogEntry,
  type CatalogKind,
  createCatalogPolicy,
  type Peers,
} from '../../../cluster/fabric/index.ts'
import { nameSet } from '../../../core/base/index.ts'
import type {
  FunctionEntry,
  QueueEntry,
  ServiceEntry,
  TopicEntry,
} from '../../../core/wire/index.ts'
import type { NodeHost } from '../core/node-host.ts'
import { clustersAdmitted } from './admitted-peers.ts'

/** @param isShutOut Whether a process has announced its departure, or runs an outdated release. */
export function createCatalogGuard(
  { foreign, refusals, settings, visibility }: NodeHost,
  isShutOut: Peers['departures']['isDeparted'],
): Pick<CatalogDeps, 'onRefused' | 'policy'> {
  const { clusterId, federationConfig } = settings
  const { allowedFunctionsCrossFederation, blockedFunctionsCrossFederation } =
    federationConfig.securityPolicy
  return {
    policy: createCatalogPolicy({
      clusterId,
      allowedClusters: clustersAdmitted(federationConfig),
      allowedFunctions: nameSet(allowedFunctionsCrossFederation),
      blockedFunctions: nameSet(blockedFunctionsCrossFederation),
      allowsNamespace: (kind, entry) => visibility.sourceProblem(kind, entry) === undefined,
      allowsNode: (id, _cluster, instance) => !isShutOut(id, instance),
    }),
    onRefused(reason, kind, subject) {
      if (kind !== 'owner' && reason === 'namespace_denied') {
        const entry = subject as CatalogEntry
        const why = visibility.sourceProblem(kind, entry) ?? ''
        const source = `on ${entry.node_id} of cluster ${entry.cluster_id}`
        refusals.record('catalog', entryName(kind, entry), reason, `${source}: ${why}`, undefined, {
          code: kind,
        })
      } else if (kind !== 'owner' && reason === 'cluster_not_allowed') foreign.note(kind, subject)
      else if (reason === 'function_blocked' || reason === 'function_not_allowed') {
        const { cluster_id, identity, node_id } = subject as FunctionEntry
        const source = `${identity.version} on ${node_id} of cluster ${cluster_id}`
        refusals.record('catalog', identity.name, reason, source)
      }
    },
  }
}

/** Returns an entry's display name. */
function entryName(kind: CatalogKind, entry: CatalogEntry): string {
  if (kind === 'functions') return (entry as FunctionEntry).identity.name
  if (kind === 'queues') return (entry as QueueEntry).queue_name
  if (kind === 'services')
    return `${(entry as ServiceEntry).namespace}.${(entry as ServiceEntry).name}`
  return kind === 'topics' ? (entry as TopicEntry).patterns.join(' ') : entry.node_id
}
