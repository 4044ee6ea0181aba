/** The proposals API of a node in this process. */
import type { Cancel } from '../../base/index.ts'
import { MpregError } from '../../wire/index.ts'
import type { ProposalView } from './ballot.ts'
import type { ConflictRule } from './conflicts.ts'

/** Values that the nodes of a cluster agree on. Keys in patterns: `*` stands for any characters. */
export interface NodeProposals {
  /**
   * Proposes a value to all nodes of the cluster.
   * @throws ProposalError, EncodingError
   */
  propose(key: string, value: unknown, options?: ProposeOptions): Proposal
  /**
   * Votes in the name of this node. False: the proposal is unknown or has ended, or this node has
   * voted.
   */
  vote(proposalId: string, isFor: boolean): boolean
  /**
   * Votes on proposals for these keys as `judge` says, on those of this node too. It returns
   * undefined to leave the vote to others.
   * @returns ends it
   */
  judge(keys: string, judge: ProposalJudge): Cancel
  /**
   * How values that were agreed at the same time become one. All nodes need the same rules.
   * @returns ends it
   */
  settle(keys: string, rule: ConflictRule): Cancel
  /**
   * Calls `listener` with each value that is agreed from now on.
   * @returns ends it
   */
  onAgreed(keys: string, listener: (value: unknown, key: string) => void): Cancel
  /** The agreed value; undefined: there is none. */
  agreed(key: string): unknown
  /** Open proposals and those that ended, the latest last. */
  list(): readonly ProposalView[]
}

export interface Proposal {
  readonly id: string
  /** Resolves when it is committed, rejected, or out of time. Never rejects. */
  readonly ended: Promise<ProposalView>
}

export interface ProposeOptions {
  /** Share of the nodes that have to vote for it, rounded down; default 0.6, as on Python nodes. */
  readonly threshold?: number | undefined
  /** More than half of the nodes have to vote for it, whatever the threshold. */
  readonly majority?: boolean | undefined
  /** How long nodes can vote, s; default 30. */
  readonly timeoutSeconds?: number | undefined
}

export type ProposalJudge = (
  proposal: ProposalView,
) => boolean | undefined | Promise<boolean | undefined>

/** Nothing was proposed. */
export class ProposalError extends MpregError {
  override readonly name = 'ProposalError'
  readonly code = 'proposal_refused'
}
