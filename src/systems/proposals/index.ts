/**
 * proposals: values that the nodes of a cluster vote on, in the format of the Python
 * implementation. Start at node-proposals.ts, what programs use, then running-proposals.ts;
 * conflicts.ts has the rules for values that were agreed at the same time.
 */
export type { ProposalStatus, ProposalView } from './ballot.ts'
export type { ConflictPolicy, ConflictRule, StateType, StateValue } from './conflicts.ts'
export {
  type NodeProposals,
  type Proposal,
  ProposalError,
  type ProposalJudge,
  type ProposeOptions,
} from './node-proposals.ts'
