/** The dashboard page for hubs: which nodes are hubs, and which clusters use each of them. */

import type { SystemPage, SystemTableRow } from '../../cluster/contract/index.ts'
import type { HubLinks } from '../../cluster/fabric/index.ts'

/** The capability that hubs announce. */
export const HUB_CAPABILITY = 'hub'

export const hubsPage: SystemPage = {
  path: 'clusters',
  title: 'Clusters',
  about: 'Nodes that connect clusters, and the clusters that use them.',
  tables: [
    {
      type: 'hubs',
      title: 'Hubs',
      row: 'hub',
      capability: HUB_CAPABILITY,
      columns: {
        state: 'Whether it reaches the other hubs',
        clusters: 'Clusters that use it',
        nodes: 'Nodes of these clusters that are linked to it',
        takeovers: 'Clusters that use it in place of one of their own hubs',
      },
      none: 'No hub can be reached from here.',
    },
    {
      type: 'hub_clusters',
      title: 'Clusters that use hubs',
      row: 'cluster',
      capability: HUB_CAPABILITY,
      columns: {
        name: 'A cluster that reaches the others through a hub',
        state: 'Which of its hubs this is',
        node: 'The hub',
        nodes: 'Nodes of the cluster that are linked to it',
      },
      none: 'No cluster uses a hub now.',
    },
  ],
}

export function hubRows(type: string, hubs: HubLinks): SystemTableRow[] {
  if (hubs.role !== 'hub') return []
  const clusters = hubs.clusters()
  if (type === 'hub_clusters') {
    return clusters.map(({ cluster_id: name, nodes, place, usual }) => {
      const isUsual = place < usual.length
      const choice = place === 0 ? 'first choice' : 'second choice'
      const state = isUsual ? choice : `stands in for one of ${usual.join(', ')}`
      return { mark: isUsual ? 'ok' : 'warning', name, state, nodes }
    })
  }
  const missing = hubs.explain().filter(({ linked }) => !linked)
  return [
    {
      mark: missing.length === 0 ? 'ok' : 'warning',
      state:
        missing.length === 0
          ? 'reaches all other hubs'
          : `has no link to ${missing.map(({ url }) => url).join(', ')}`,
      clusters: clusters.length,
      nodes: clusters.reduce((sum, { nodes }) => sum + nodes, 0),
      takeovers: clusters.filter(({ place, usual }) => place >= usual.length).length,
    },
  ]
}
