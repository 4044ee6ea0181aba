/** The timeouts of a group's members, and the limits on how much they send at once. */
import type { Random } from '../../../core/base/index.ts'

export interface Timing {
  readonly heartbeatMs: number
  /** The maximum number of entries in one request. */
  readonly entriesMax: number
  /** The maximum number of unanswered requests per follower. */
  readonly inflightMax: number
  /** The maximum size of one snapshot part, in characters. */
  readonly snapshotPartMax: number
  /**
   * The range from which the election timeout is chosen at random. A follower that hears from no
   * leader for that long starts an election.
   */
  readonly electionMinMs: number
  readonly electionMaxMs: number
  /** A fixed amount added to each of this member's election timeouts. */
  readonly biasMs: number
  /**
   * A member that has heard from its leader within this time refuses to vote for another candidate.
   * A value of 0 turns this off.
   */
  readonly liveLeaderMs: number
  /** How long a candidate has to collect its votes, and how long a successor has to take over. */
  readonly voteTimeoutMs: number
  /**
   * Returns the minimum interval between two elections that a member starts, after it has lost
   * `failures` elections in a row.
   */
  backOffMs(failures: number): number
  /**
   * Returns how long a leader waits for the answer to a request with this many entries before it
   * sends them again.
   */
  answerTimeoutMs(entries: number): number
  /**
   * Returns how long a leader that has led for `ledMs` may go without answers from a majority
   * before it steps down.
   */
  quorumTimeoutMs(ledMs: number): number
}

export const TIMING: Timing = {
  heartbeatMs: 100,
  entriesMax: 1_000,
  inflightMax: 8,
  snapshotPartMax: 256 * 1024,
  electionMinMs: 600,
  electionMaxMs: 1_200,
  biasMs: 0,
  // This is less than the shortest election timeout, because followers hear from their leader at
  // slightly different times.
  liveLeaderMs: 500,
  voteTimeoutMs: 600,
  backOffMs: () => 0,
  answerTimeoutMs: () => 500,
  quorumTimeoutMs: () => 1_200,
}

export function electionWaitMs(
  { biasMs, electionMaxMs, electionMinMs }: Timing,
  random: Random,
): number {
  return electionMinMs + (electionMaxMs - electionMinMs) * random.next() + biasMs
}
