/** The answer to Prometheus's HTTP service discovery (`http_sd_config`). */
import { isOnLoopback } from '../../../core/telemetry/index.ts'

export interface ScrapedNode {
  readonly nodeId: string
  readonly name: string
  readonly clusterId: string
  /** The URL of the node's monitoring service, as the node has announced it. */
  readonly url: string
}

interface TargetGroup {
  readonly targets: readonly string[]
  readonly labels: Readonly<Record<string, string>>
}

/**
 * Returns one group for each address that the scraper can use. If two nodes have had the same
 * address, the later one in the list gets it.
 */
export function targetGroups(
  nodes: readonly ScrapedNode[],
  { ownNodeId, scraperAddress }: Readonly<Record<'ownNodeId' | 'scraperAddress', string>>,
): TargetGroup[] {
  const groups = new Map<string, TargetGroup>()
  const ownHost = URL.parse(ownNodeId)?.hostname
  const isOnScrapersHost = (nodeId: string): boolean =>
    isOnLoopback(scraperAddress) &&
    (isOnLoopback(nodeId) || URL.parse(nodeId)?.hostname === ownHost)
  for (const { clusterId, name, nodeId, url: text } of nodes) {
    const url = URL.parse(text)
    if (url === null || !/^https?:$/.test(url.protocol)) continue
    if (isOnLoopback(url.hostname) && !isOnScrapersHost(nodeId)) continue
    groups.set(url.origin, {
      targets: [url.host],
      labels: {
        __scheme__: url.protocol.slice(0, -1),
        // Some metrics have the labels `cluster` and `node_id`, which Prometheus would rename.
        mpreg_node: name,
        mpreg_cluster: clusterId,
      },
    })
  }
  return [...groups.values()]
}
