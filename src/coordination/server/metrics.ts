/** The metrics of a member of the coordination group. */
import { counter, gauge, type MetricSection, metricTable } from '../../core/telemetry/index.ts'
import type { MemberReport } from './member-report.ts'
import { countMetrics } from './raft/count-metrics.ts'

export type RaftSnapshot = ReturnType<MemberReport['snapshot']>

const member = (group: RaftSnapshot | undefined) => group

/** The snapshot is undefined if the node is not a member of a group. */
export const raftMetrics: readonly MetricSection<RaftSnapshot | undefined>[] = [
  {
    title: 'Coordination',
    metrics: [
      gauge('raft_is_leader', '1: this node leads the coordination group.', (group) =>
        group === undefined ? undefined : Number(group.role === 'leader'),
      ),
      ...metricTable(gauge, member, {
        raft_term: ['Term of the coordination group. It rises with every election.', 'term'],
      }),
      ...metricTable(counter, member, {
        raft_leader_changes: ['Times that this node heard of a new leader.', 'leaderChanges'],
      }),
      ...metricTable(gauge, member, {
        raft_commit_index: ['Last entry that a majority has stored.', 'commitIndex'],
        raft_applied_index: ['Last entry that this node has applied.', 'appliedIndex'],
        coordination_keys: ['Keys with a value.', 'keys'],
      }),
      ...countMetrics('raft_', (group: RaftSnapshot | undefined) => group?.counts),
    ],
  },
]
