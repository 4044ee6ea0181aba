/** Where the dashboard can be read once this node does not answer. */
import { isOnLoopback } from '../../../telemetry/index.ts'
import type { Whoami } from '../../../wire/index.ts'
import type { Fabric } from '../../wiring/fabric.ts'

type Page = NonNullable<Whoami['pages']>[number]

export interface NeighbourSources {
  readonly nodeId: string
  readonly peers: Pick<Fabric['peers'], 'links' | 'statusOf'>
  nameOf(nodeId: string): string
}

const PAGES_MAX = 5

/**
 * Of linked nodes. A service that listens for its own machine only is of use on that machine alone.
 */
export function pagesOfNeighbours({ nameOf, nodeId, peers }: NeighbourSources): Page[] {
  const here = URL.parse(nodeId)?.hostname
  return peers
    .links()
    .flatMap(({ node_url: id }): Page[] => {
      const url = URL.parse(peers.statusOf(id)?.monitoring_url ?? '')
      // Another node sent it, and it becomes a link.
      if (url === null || !/^https?:$/.test(url.protocol)) return []
      const isReachable = !isOnLoopback(url.hostname) || URL.parse(id)?.hostname === here
      return isReachable ? [{ name: nameOf(id), url: url.origin }] : []
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .slice(0, PAGES_MAX)
}
