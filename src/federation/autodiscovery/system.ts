/** The node system that finds seed nodes and clusters in registries. */

import type { SystemDefinition } from '../../cluster/contract/index.ts'
import { isDnsPeerUrl } from '../../core/base/index.ts'
import { autodiscoveryDoctor } from './doctor.ts'
import type { Finder } from './finder.ts'
import { type AutodiscoverySnapshot, autodiscoveryMetrics } from './metrics.ts'
import { sourcesPage } from './page.ts'

export const autodiscoverySystem: SystemDefinition<Finder, AutodiscoverySnapshot | undefined> = {
  name: 'autodiscovery',
  settings: 'autodiscovery',
  logScopes: {
    'fabric.auto_discovery': { component: 'nodes and clusters found in registries', aliases: [] },
  },
  metrics: autodiscoveryMetrics,
  explains: [
    {
      kind: 'cluster',
      subject: 'cluster',
      summary: 'Where a cluster was found, and whether its nodes are linked.',
    },
  ],
  capability: 'autodiscovery',
  whereNone: 'list registries in auto_discovery, or addresses such as dns+srv:// in peers',
  page: sourcesPage,
  doctor: autodiscoveryDoctor,
  isOn: ({ autoDiscovery: { backends, enabled }, peers }) =>
    (enabled && backends.length > 0) || peers.some(isDnsPeerUrl),
  load: async () => (await import('./running.ts')).createRunningAutodiscovery,
}
