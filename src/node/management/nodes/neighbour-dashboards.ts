/** Lists the dashboards of other nodes, as fallbacks for when this node stops responding. */

import { isOnLoopback } from '../../../core/telemetry/index.ts'
import type { Whoami } from '../../../core/wire/index.ts'
import type { Fabric } from '../../host/index.ts'

type Page = NonNullable<Whoami['pages']>[number]

export interface NeighbourSources {
  readonly nodeId: string
  readonly peers: Pick<Fabric['peers'], 'links' | 'statusOf'>
  nameOf(nodeId: string): string
}

const PAGES_MAX = 5

/**
 * Returns the dashboards of linked nodes. One that listens only on loopback is included only if it
 * is on the same host.
 */
export function pagesOfNeighbours({ nameOf, nodeId, peers }: NeighbourSources): Page[] {
  const here = URL.parse(nodeId)?.hostname
  return peers
    .links()
    .flatMap(({ node_url: id }): Page[] => {
      const url = URL.parse(peers.statusOf(id)?.monitoring_url ?? '')
      // Accept only HTTP URLs, because the value comes from another node and is rendered as a link.
      if (url === null || !/^https?:$/.test(url.protocol)) return []
      const isReachable = !isOnLoopback(url.hostname) || URL.parse(id)?.hostname === here
      return isReachable ? [{ name: nameOf(id), url: url.origin }] : []
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .slice(0, PAGES_MAX)
}
