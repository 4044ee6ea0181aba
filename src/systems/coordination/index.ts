/**
 * coordination: consensus by Raft. Start at raft/member.ts, one member as a state machine;
 * raft/group.ts runs it. The coordination group (system.ts) has locks, leaders and shared settings.
 * default-group/ runs the state machines of programs, together with members of the Python
 * implementation.
 */
export type {
  NodeRaft,
  RaftGroup,
  RaftJoinOptions,
  RaftStateMachine,
  RaftStatus,
  RaftWaitOptions,
} from './default-group/node-raft.ts'
export {
  type ClusterMetrics,
  clusterFitness,
  type LeaderElection,
  metricElection,
  namespaceLeaders,
  quorumElection,
  raftElection,
} from './election-strategies.ts'
export { NotLeaderError, RaftCommandError, SupersededError } from './errors.ts'
