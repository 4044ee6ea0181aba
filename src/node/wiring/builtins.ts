/**
 * Functions of every node, whatever systems it has. Their function id equals their name: other
 * nodes drop them otherwise.
 */
import type { PeerViews } from '../../fabric/index.ts'
import type { Call } from '../../rpc/index.ts'
import type { SystemFunction } from '../../systems/contract/index.ts'
import { encodeJson, RawJson } from '../../wire/index.ts'

/**
 * @param views of the other nodes; they are there once the node has started
 * @param monitoringUrl of this node's monitoring service; null without one
 * @param isFromWeb whether a connection came through a web server of the program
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
        // The addresses of the nodes are not public. Clients of every release stay at their seeds
        // when a map names no nodes.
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
