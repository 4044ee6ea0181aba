/**
 * Finds other nodes to suggest when the requested nodes do not answer, since other nodes of the
 * same fabric know why.
 */
import { comparableNodeUrl } from '../../../core/base/index.ts'
import { type RegisteredCluster, readRegistry, registryPath } from '../federation/registry-file.ts'
import { CommandFailure } from '../output/outcome.ts'
import { environmentText } from './option-values.ts'

/** The maximum number of nodes to suggest in one message. */
const LISTED_MAX = 5

/**
 * Returns other known URLs, first from the environment and then from the cluster registry.
 * @param asked The node or monitoring URLs that were already tried.
 */
export function otherNodes(asked: readonly string[]): readonly string[] {
  const known = new Set(asked.map(comparableNodeUrl))
  const isNew = (url: string): boolean => url !== '' && !known.has(comparableNodeUrl(url))
  const ofEnvironment = ['MPREG_MONITORING_URL', 'MPREG_URL'].flatMap((name) =>
    (environmentText(name) ?? '').split(',').map((url) => url.trim()),
  )
  const registered = registeredClusters()
    .filter(({ monitoring_url: url = '', server_url }) => isNew(server_url) && (!url || isNew(url)))
    .map(({ monitoring_url: url, server_url }) => url ?? server_url)
  return [...new Set([...ofEnvironment.filter(isNew), ...registered])].slice(0, LISTED_MAX)
}

function registeredClusters(): readonly RegisteredCluster[] {
  try {
    return Object.values(readRegistry(registryPath(undefined)))
  } catch (error) {
    // The registry is read only for a hint, so its errors are ignored.
    if (error instanceof CommandFailure) return []
    throw error
  }
}
