/**
 * What `cluster_map` and `summary_query` say about where to connect. Whatever is not as expected is
 * left out: a map of another version must not end a client.
 */

export interface ClusterEndpoint {
  readonly url: string
  readonly nodeId: string
  readonly clusterId: string
  readonly region: string
  /** The load that the node reports; 0 when it is unknown. */
  readonly loadScore: number
  /**
   * The part of the load that is a penalty for a bad or stale status, and not a count of clients.
   */
  readonly penalty: number
  /** It is being taken out of service: whoever can, uses another one. */
  readonly isDrained: boolean
}

/** All URLs that nodes advertise, each once; the node id where a node advertises none. */
export function endpointsIn(map: unknown): ClusterEndpoint[] {
  const { nodes } = asObject(map)
  if (!Array.isArray(nodes)) return []
  const endpoints = new Map<string, ClusterEndpoint>()
  for (const node of nodes)
    for (const endpoint of endpointsOf(asObject(node)))
      if (!endpoints.has(endpoint.url)) endpoints.set(endpoint.url, endpoint)
  return [...endpoints.values()]
}

/**
 * A node answers so through a web server: the client can not reach the nodes by their own
 * addresses.
 */
export function isSeedsOnly(map: unknown): boolean {
  return asObject(map).seeds_only === true
}

function endpointsOf(node: Readonly<Record<string, unknown>>): ClusterEndpoint[] {
  const { node_id: nodeId, cluster_id: clusterId, region } = node
  if (typeof nodeId !== 'string' || nodeId === '') return []
  const { active_clients: clients, load_score: loadScore, status } = asObject(node.load)
  const urls = textsIn(node.advertised_urls).filter((url) => url !== '')
  return (urls.length > 0 ? urls : [nodeId]).map((url) => ({
    url,
    nodeId,
    clusterId: typeof clusterId === 'string' ? clusterId : '',
    region: typeof region === 'string' ? region : '',
    loadScore: typeof loadScore === 'number' ? loadScore : 0,
    penalty: typeof loadScore === 'number' && typeof clients === 'number' ? loadScore - clients : 0,
    isDrained: status === 'draining',
  }))
}

/**
 * The clusters whose summary names exactly this function, with the URLs by which requests enter
 * them.
 */
export function clustersIn(
  summaries: unknown,
  fun: string,
): { cluster: string; ingress: readonly string[] }[] {
  const { items, ingress } = asObject(summaries)
  if (!Array.isArray(items)) return []
  const clusters = new Set<string>()
  for (const item of items) {
    const { service_id, source_cluster } = asObject(item)
    if (service_id === fun && typeof source_cluster === 'string') clusters.add(source_cluster)
  }
  const urls = asObject(ingress)
  return Array.from(clusters, (cluster) => ({ cluster, ingress: textsIn(urls[cluster]) }))
}

function textsIn(value: unknown): string[] {
  return Array.isArray(value) ? value.filter((one) => typeof one === 'string') : []
}

function asObject(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {}
}
