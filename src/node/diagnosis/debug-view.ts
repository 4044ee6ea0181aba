/** A node as a simulation compares it with others. */

import { type AnyEntry, keyText } from '../../fabric/index.ts'
import type { RunningFabric } from '../wiring/running-fabric.ts'

export type DebugView = ReturnType<typeof debugView>

/**
 * A node's view of the fabric, as little as invariants need.
 * @param isWanted nodes whose entries are listed; default: all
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
    /** Node ids `list_peers` shows, in order. */
    peers: peers.views.listedIds(),
    /** Live catalog entries by owner: their keys, in order. */
    catalog: owners as ReadonlyMap<string, readonly string[]>,
    /** Own functions as `name@version`, built-in ones included. */
    functions: host.registry.list().map((fn) => `${fn.name}@${fn.versionText}`),
    requests_in_flight: host.executor.snapshot().requests_in_flight,
  }
}

function viewKey({ entry, kind }: AnyEntry): string {
  if (kind === 'functions') return `functions ${entry.identity.name}@${entry.identity.version}`
  if (kind === 'topics') return `topics ${entry.subscription_id} ${entry.patterns.join(' ')}`
  return keyText(kind, entry)
}
