/** The state of a node that a simulation compares with that of other nodes. */

import { type AnyEntry, keyText } from '../../../cluster/fabric/index.ts'
import type { RunningFabric } from '../../host/index.ts'

export type DebugView = ReturnType<typeof debugView>

/**
 * Returns a node's view of the fabric, reduced to what the invariants need.
 * @param isWanted Selects the nodes whose entries are listed. Default: all nodes.
 */
export function debugView(
  { fabric, host, nodeId }: RunningFabric,
  isWanted?: (nodeId: string) => boolean,
) {
  const { catalog, peers } = fabric
  const owners = new Map<string, string[]>()
  catalog.each((listed) => {
    const { node_id: owner } = listed.entry
    let keys = owners.get(owner)
    if (keys === undefined) {
      keys = []
      owners.set(owner, keys)
    }
    keys.push(viewKey(listed))
  }, isWanted)
  for (const keys of owners.values()) keys.sort()
  return {
    node_id: nodeId,
    /** The node ids that `list_peers` shows, sorted. */
    peers: peers.views.listedIds(),
    /** The sorted keys of the live catalog entries, grouped by owner. */
    catalog: owners as ReadonlyMap<string, readonly string[]>,
    /** This node's functions as `name@version`, including built-in ones. */
    functions: host.registry.list().map((fn) => `${fn.name}@${fn.versionText}`),
    requests_in_flight: host.executor.snapshot().requests_in_flight,
  }
}

function viewKey({ entry, kind }: AnyEntry): string {
  if (kind === 'functions') return `functions ${entry.identity.name}@${entry.identity.version}`
  if (kind === 'topics') return `topics ${entry.subscription_id} ${entry.patterns.join(' ')}`
  return keyText(kind, entry)
}
