/** The metrics of a member of the default group. */
import { gauge, type MetricSection, metricTable } from '../../../core/telemetry/index.ts'
import { countMetrics } from '../raft/count-metrics.ts'
import type { RaftStatus } from './node-raft.ts'

const member = (status: RaftStatus | undefined) => status

/** The status is undefined if no application on this node has joined the group. */
export const defaultGroupMetrics: readonly MetricSection<RaftStatus | undefined>[] = [
  {
    title: 'Raft group of programs',
    metrics: [
      gauge('raft_group_is_leader', '1: this node leads the group.', (status) =>
        status === undefined ? undefined : Number(status.current_state === 'leader'),
      ),
      ...metricTable(gauge, member, {
        raft_group_current_term: [
          'Current term of the group. It rises with every election.',
          'current_term',
        ],
        raft_group_commit_index: ['Last entry that a majority has stored.', 'commit_index'],
        raft_group_last_applied: ['Last entry that this member has applied.', 'last_applied'],
        raft_group_log_size: ['Entries in the log, which is never compacted.', 'log_size'],
      }),
      ...countMetrics('raft_group_', member),
    ],
  },
]
