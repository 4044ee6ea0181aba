/** The answer of `list_peers` for people: one short row a node. */
import type { Node } from '../../node/index.ts'
import { printTable } from './table.ts'

/** @param text the answer, as JSON */
export function printPeers(text: string): void {
  const rows = (JSON.parse(text) as ReturnType<Node['listPeers']>).map((peer) => [
    peer.url,
    peer.cluster_id,
    peer.status,
    String(peer.funs.length),
    peer.locs.join(', ') || '-',
  ])
  printTable({ head: ['Node', 'Cluster', 'Status', 'Functions', 'Resources'], rows })
}
