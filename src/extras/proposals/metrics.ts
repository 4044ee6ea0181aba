/** Metrics for the proposals and votes that one node has seen. */
import { counter, counterBy, gauge, type MetricSection } from '../../core/telemetry/index.ts'
import type { RunningProposals } from './running-proposals.ts'

export type ProposalsSnapshot = ReturnType<RunningProposals['snapshot']>

export const proposalMetrics: readonly MetricSection<ProposalsSnapshot | undefined>[] = [
  {
    title: 'Proposals',
    metrics: [
      gauge('proposals_open', 'Proposals on which nodes can vote.', (snapshot) => snapshot?.open),
      counterBy(
        'outcome',
        'proposals_ended',
        'Proposals that ended, by outcome.',
        (snapshot) => snapshot?.ended,
      ),
      counterBy(
        'vote',
        'proposal_votes',
        'Votes counted, those of this node included.',
        (snapshot) => snapshot?.votes,
      ),
      counter(
        'proposal_conflicts',
        'Values that were agreed without knowledge of another one for the same key.',
        (snapshot) => snapshot?.conflicts,
      ),
      counterBy(
        'reason',
        'proposal_frames_ignored',
        'Proposals and votes from other nodes that were ignored.',
        (snapshot) => snapshot?.ignored,
      ),
    ],
  },
]
