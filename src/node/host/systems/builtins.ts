/**
 * The functions that every node has, whatever its systems. Their function id must equal their name,
 * or other nodes drop them.
 */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import type { PeerViews } from '../../../cluster/fabric/index.ts'
import type { Call } from '../../../core/rpc/index.ts'
import { encodeJson, RawJson } from '../../../core/wire/index.ts'

/**
 * @param views Returns the views of the other nodes, which exist once the node has started.
 * @param monitoringUrl Returns the URL of this node's monitoring service, or null if it has none.
 * @param isFromWeb Whether a connection came through one of the application's web servers.
 */
export function builtins(
  views: () => PeerViews,
  monitoringUrl: () => string | null,
  isFromWeb: (connectionId: string) => boolean,
): SystemFunction[] {
  return [
    {
      name: 'echo',
      run: (value: unknown) => value,
      options: {
        raw: true,
        params: { arg: 'Any' },
        returns: 'Any',
        doc: { summary: 'Returns its argument unchanged.' },
      },
    },
    {
      name: 'echos',
      run: (...values: unknown[]) => new RawJson(`[${values.map(encodeJson).join(',')}]`),
      options: {
        raw: true,
        params: { args: { kind: 'var_positional' } },
        returns: 'list',
        doc: { summary: 'Returns all its arguments as a list.' },
      },
    },
    {
      name: 'cluster_map',
      run({ caller }: Call) {
        // The nodes' addresses are not public. Clients keep using their seeds if the map is empty.
        if (isFromWeb(caller.connectionId)) return { nodes: [], seeds_only: true }
        const url = monitoringUrl()
        return { ...views().clusterMap(), ...(url !== null && { monitoring_url: url }) }
      },
      options: {
        withCall: true,
        params: {},
        returns: 'dict',
        doc: { summary: 'All nodes of the cluster, this one included.' },
      },
    },
  ]
}
