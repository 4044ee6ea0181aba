/** The proposals API of an in-process node. */
import type { Cancel } from '../../core/base/index.ts'
import { MpregError } from '../../core/wire/index.ts'
import type { ProposalView } from './ballot.ts'
import type { ConflictRule } from './conflicts.ts'

/**
 * Lets the nodes of a cluster agree on values. In key patterns, `*` matches any sequence of
 * characters.
 */
export interface NodeProposals {
  /**
   * Proposes a value to all nodes of the cluster.
   * @throws {ProposalError} If the key, value or options are invalid, too many proposals are open,
   *   or the node has not started or has not joined its cluster.
   * @throws {EncodingError} If the value cannot be encoded as JSON.
   */
  propose(key: string, value: unknown, options?: ProposeOptions): Proposal
  /**
   * Casts this node's vote. Returns false if the proposal is unknown or has ended, or if this node
   * has already voted.
   */
  vote(proposalId: string, isFor: boolean): boolean
  /**
   * Votes automatically on proposals for matching keys, including this node's own proposals.
   * `judge` returns the vote, or undefined to leave the decision to other judges.
   * @returns A function that removes the judge.
   */
  judge(keys: string, judge: ProposalJudge): Cancel
  /**
   * Sets how concurrently agreed values for matching keys are resolved into one. All nodes must use
   * the same rules.
   * @returns A function that removes the rule.
   */
  settle(keys: string, rule: ConflictRule): Cancel
  /**
   * Calls `listener` with each value that is agreed from now on for a matching key.
   * @returns A function that removes the listener.
   */
  onAgreed(keys: string, listener: (value: unknown, key: string) => void): Cancel
  /** Returns the agreed value for a key, or undefined if there is none. */
  agreed(key: string): unknown
  /** Lists open and recently ended proposals, with the most recent last. */
  list(): readonly ProposalView[]
}

export interface Proposal {
  readonly id: string
  /**
   * Resolves when the proposal is committed, is rejected or times out. The promise never rejects.
   */
  readonly ended: Promise<ProposalView>
}

export interface ProposeOptions {
  /**
   * The fraction of nodes that must vote in favour, in place of a majority. The resulting count is
   * rounded down. With `majority: false`, it defaults to 0.6, as on Python nodes.
   */
  readonly threshold?: number | undefined
  /**
   * Requires more than half of the nodes to vote in favour. Defaults to true without `threshold`.
   */
  readonly majority?: boolean | undefined
  /** How long voting stays open. Defaults to 30 seconds. */
  readonly timeoutSeconds?: number | undefined
}

export type ProposalJudge = (
  proposal: ProposalView,
) => boolean | undefined | Promise<boolean | undefined>

/** The proposal was refused locally, so nothing was proposed. */
export class ProposalError extends MpregError {
  override readonly name = 'ProposalError'
  readonly code = 'proposal_refused'
}
