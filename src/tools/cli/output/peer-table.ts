/** Prints the result of `list_peers` as a table with one short row per node. */
import type { Node } from '../../../node/app/index.ts'
import { printTable } from './table.ts'

/** @param text The result of `list_peers` as JSON text. */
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
