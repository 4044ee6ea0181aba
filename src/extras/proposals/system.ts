/** The definition of proposals and votes as a node system. */
import type { SystemDefinition } from '../../cluster/contract/index.ts'
import { proposalsDoctor } from './doctor.ts'
import { type ProposalsSnapshot, proposalMetrics } from './metrics.ts'
import type { NodeProposals } from './node-proposals.ts'
import { proposalsPage } from './page.ts'

export const proposalsSystem: SystemDefinition<NodeProposals, ProposalsSnapshot | undefined> = {
  name: 'proposals',
  settings: 'proposals',
  logScopes: { 'fabric.consensus': { component: 'proposals and votes', aliases: [] } },
  capability: 'proposals',
  whereNone: 'set enable_proposals on the nodes that vote',
  page: proposalsPage,
  metrics: proposalMetrics,
  explains: [
    {
      kind: 'proposal',
      subject: 'proposal',
      summary: 'Who voted for a proposal and against it, which votes it lacks, and how it ended.',
      isOfCluster: true,
    },
  ],
  doctor: proposalsDoctor,
  isOn: ({ enableProposals }) => enableProposals,
  async load() {
    const { RunningProposals } = await import('./running-proposals.ts')
    return (host) => new RunningProposals(host)
  },
}
