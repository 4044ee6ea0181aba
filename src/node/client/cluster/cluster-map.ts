/**
 * Reads connection targets from the results of `cluster_map` and `summary_query`. Anything
 * unexpected is skipped, because a map from another version must not crash the client.
 */

export interface ClusterEndpoint {
  readonly url: string
  readonly nodeId: string
  readonly clusterId: string
  readonly region: string
  /** The load that the node reports, or 0 if it is unknown. */
  readonly loadScore: number
  /**
   * The part of the load that is a penalty for a bad or stale status, and not a count of clients.
   */
  readonly penalty: number
  /** Whether the node is being taken out of service. Clients use another node if they can. */
  readonly isDrained: boolean
}

/**
 * Returns one endpoint for each distinct URL that the nodes advertise. If a node advertises none,
 * its id is used as the URL.
 */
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
 * Returns whether the client must use only its seeds. A node says so when it answers through a web
 * server, because the client then cannot reach the nodes at their own addresses.
 */
export function isSeedsOnly(map: unknown): boolean {
  return asObject(map).seeds_only === true
}

function endpointsOf(node: Readonly<Record<string, unknown>>): ClusterEndpoint[] {
  const { node_id: nodeId, cluster_id: clusterId, region } = node
  if (typeof nodeId !== 'string' || nodeId === '') return []
  const { active_clients: clients, load_score: loadScore, status } = asObject(node.load)
  const urls = stringsIn(node.advertised_urls).filter((url) => url !== '')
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
 * Returns the clusters that have a summary for exactly this function, each with the URLs of its
 * entry points.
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
  return Array.from(clusters, (cluster) => ({ cluster, ingress: stringsIn(urls[cluster]) }))
}

function stringsIn(value: unknown): string[] {
  return Array.isArray(value) ? value.filter((one) => typeof one === 'string') : []
}

function asObject(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {}
}
