/**
 * The node system that recovers links to other clusters. It runs only on nodes that can have such
 * links.
 */
import type { SystemDefinition } from '../../cluster/contract/index.ts'
import { recoveryDoctor } from './doctor.ts'
import { type RecoverySnapshot, recoveryMetrics } from './metrics.ts'
import { recoveryPage } from './page.ts'
import type { NodeRecovery } from './recovery.ts'

export const recoverySystem: SystemDefinition<NodeRecovery, RecoverySnapshot | undefined> = {
  name: 'recovery',
  settings: 'recovery',
  logScopes: {
    'fabric.resilience': {
      component:
        'recovery actions for other clusters that are slow, refuse requests or are unreachable',
      aliases: ['fabric.federation_resilience'],
    },
  },
  metrics: recoveryMetrics,
  explains: [
    {
      kind: 'recovery',
      subject: 'cluster',
      summary:
        'What is wrong between this node and another cluster, what was tried, and what is next.',
    },
  ],
  capability: 'recovery',
  page: recoveryPage,
  doctor: recoveryDoctor,
  isOn: ({ federationConfig }) => federationConfig.federationMode !== 'strict_isolation',
  async load() {
    const { RunningRecovery } = await import('./running-recovery.ts')
    return (host) => new RunningRecovery(host)
  },
}
