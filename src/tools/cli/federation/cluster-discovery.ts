/**
 * Finds clusters through the discovery back ends of a configuration and in its list of clusters.
 * Without a configuration, it reads a file that all users of this machine share, and queries DNS. A
 * back end that fails is reported and skipped.
 */

import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isObject, type JsonObject } from '../../../core/base/index.ts'
import { filePath } from '../../../core/files/index.ts'
import {
  type FoundCluster,
  listedClusters,
  openSource,
  type SourceConfig,
  sourceIo,
} from '../../../federation/autodiscovery/index.ts'
import { listAt, numberAt, textAt } from '../output/json-value.ts'
import { CommandFailure, firstLine } from '../output/outcome.ts'

type DiscoveredCluster = ReturnType<typeof discovered>

/**
 * The result of discovery: the clusters that were found, those omitted as unusable, and the errors
 * of back ends. If several sources report the same cluster id, the first one wins.
 */
export interface Discovery {
  readonly clusters: readonly DiscoveredCluster[]
  readonly omitted: readonly string[]
  readonly failures: readonly string[]
}

/** A cluster whose health score is below this value counts as inactive. */
const INACTIVE_SCORE = 25

/** The back ends that are used if there is no configuration. */
const defaultBackends: readonly JsonObject[] = [
  { protocol: 'static_config', config_path: join(tmpdir(), 'mpreg-clusters.json') },
  { protocol: 'dns_srv', domain: 'mpreg.local', service: '_mpreg._tcp' },
]

/**
 * Queries all discovery back ends and merges their results.
 * @param folder The base directory for relative paths in the configuration.
 */
export async function discoverClusters(
  config: JsonObject | undefined,
  folder: string,
): Promise<Discovery> {
  const backends = config === undefined ? defaultBackends : backendsOf(config)
  const { signal } = new AbortController()
  const found = await Promise.allSettled(
    backends.map(async (backend) => openSource(configOf(backend, folder), sourceIo).ask(signal)),
  )
  const omitted: string[] = []
  const clusters = new Map<string, DiscoveredCluster>()
  const failures: string[] = []
  const take = (cluster: DiscoveredCluster) => {
    if (!clusters.has(cluster.cluster_id)) clusters.set(cluster.cluster_id, cluster)
  }
  found.forEach((outcome, index) => {
    if (outcome.status === 'fulfilled') {
      outcome.value.clusters.map(discovered).forEach(take)
      omitted.push(...outcome.value.omitted)
    } else
      failures.push(
        `${textAt(backends[index], 'protocol') ?? 'a back end without protocol'}: ${firstLine(outcome.reason).replace(/^Error: /, '')}`,
      )
  })
  if (config?.clusters !== undefined) {
    const listed = listedClusters(config, 'config')
    const states = new Map(
      listAt(config, 'clusters').map((entry) => [
        textAt(entry, 'cluster_id')?.trim(),
        textAt(entry, 'status'),
      ]),
    )
    for (const cluster of listed.clusters)
      take({ ...discovered(cluster), status: states.get(cluster.cluster_id) ?? 'active' })
    omitted.push(...listed.omitted)
  }
  return { clusters: [...clusters.values()], omitted, failures }
}

function discovered({ health_score, health_status, ...cluster }: FoundCluster) {
  const others = health_status === 'healthy' ? 'active' : 'degraded'
  return {
    cluster_id: cluster.cluster_id,
    cluster_name: cluster.cluster_name,
    region: cluster.region,
    bridge_url: cluster.bridge_url,
    server_url: cluster.server_url,
    status: (health_score < INACTIVE_SCORE ? 'inactive' : others) as string,
    health: health_status,
    discovery_source: cluster.discovery_source,
    health_score,
  }
}

function backendsOf(config: JsonObject): readonly JsonObject[] {
  const { auto_discovery: discovery } = config
  if (discovery === undefined) return []
  if (!isObject(discovery)) throw new CommandFailure("Error: 'auto_discovery' is not an object.")
  const { backends = [], enabled = true } = discovery
  if (typeof enabled !== 'boolean')
    throw new CommandFailure("Error: 'auto_discovery.enabled' is neither true nor false.")
  if (!Array.isArray(backends) || !backends.every(isObject))
    throw new CommandFailure("Error: 'auto_discovery.backends' is not a list of objects.")
  return enabled ? backends : []
}

/**
 * Converts a back end's JSON configuration to a `SourceConfig`. Fields of the wrong type are
 * treated as absent.
 */
function configOf(backend: JsonObject, folder: string): SourceConfig {
  const text = (name: string) => textAt(backend, name)
  const number = (name: string) => numberAt(backend, name)
  const file = (name: string) => {
    const path = text(name)?.trim()
    return path ? filePath(path, folder) : undefined
  }
  return {
    protocol: text('protocol') ?? '',
    configPath: file('config_path'),
    discoveryUrl: text('discovery_url'),
    domain: text('domain'),
    service: text('service'),
    resolverHost: text('resolver_host'),
    resolverPort: number('resolver_port'),
    timeoutSeconds: number('timeout_seconds'),
    useTcp: backend.use_tcp === true,
    host: text('host'),
    port: number('port'),
    serviceName: text('service_name'),
    datacenter: text('datacenter'),
    prefix: text('prefix'),
    namespace: text('namespace'),
    serviceLabel: text('service_label'),
    token: text('token'),
    tokenFile: file('token_file'),
    caFile: file('ca_file'),
  }
}
