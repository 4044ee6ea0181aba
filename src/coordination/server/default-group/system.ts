/**
 * The default group replicates applications' state machines across nodes of this implementation and
 * of the Python implementation.
 */
import type { SystemDefinition } from '../../../cluster/contract/index.ts'
import { defaultGroupDoctor } from './doctor.ts'
import { defaultGroupMetrics } from './metrics.ts'
import type { NodeRaft, RaftStatus } from './node-raft.ts'

export const defaultGroupSystem: SystemDefinition<NodeRaft, RaftStatus | undefined> = {
  name: 'raft',
  settings: 'raft',
  metrics: defaultGroupMetrics,
  doctor: defaultGroupDoctor,
  isOn: ({ raftMembers }) => raftMembers.length > 0,
  load: async () => (await import('./default-group.ts')).createDefaultGroup,
}
