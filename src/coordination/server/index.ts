/**
 * The coordination system provides consensus through Raft. Start reading at raft/member.ts, which
 * is one member as a state machine, and raft/group.ts, which runs it. The coordination group
 * (system.ts) provides locks, leader election and shared settings. default-group/ runs
 * applications' state machines, together with Python members.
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
