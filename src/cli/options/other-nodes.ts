/**
 * Which nodes this command line knows besides the named ones: where those do not answer, the others
 * of their fabric know why.
 */
import { comparableNodeUrl } from '../../base/index.ts'
import { type RegisteredCluster, readRegistry, registryPath } from '../federation/registry-file.ts'
import { CommandFailure } from '../output/outcome.ts'
import { environmentText } from './option-values.ts'

/** Listed in one sentence. */
const LISTED_MAX = 5

/**
 * From the environment, then from the registry of clusters.
 * @param asked URLs of nodes or of their monitoring services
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
    // It is only asked for a hint.
    if (error instanceof CommandFailure) return []
    throw error
  }
}
