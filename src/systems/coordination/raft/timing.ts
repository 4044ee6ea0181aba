/** When members of a group lose patience, and how much they send at once. */
import type { Random } from '../../../base/index.ts'

export interface Timing {
  readonly heartbeatMs: number
  /** Entries of one request. */
  readonly entriesMax: number
  /** Requests that a follower may have without an answer. */
  readonly inflightMax: number
  /** Characters of a snapshot in one message. */
  readonly snapshotPartMax: number
  /** Until a follower that hears nothing stands for election: chance decides between the two. */
  readonly electionMinMs: number
  readonly electionMaxMs: number
  /** Added to every such wait of this member. */
  readonly biasMs: number
  /**
   * A member that heard from its leader this recently lets nobody else take over; 0: it always
   * does.
   */
  readonly liveLeaderMs: number
  /** How long a candidate has to get its votes, and a successor to take over. */
  readonly voteTimeoutMs: number
  /** Between two elections that a member begins, after so many in a row that it did not win. */
  backOffMs(failures: number): number
  /** How long a leader waits for the answer to that many entries before it sends the same again. */
  answerTimeoutMs(entries: number): number
  /** How long a leader that has led for `ledMs` stays without answers of a majority. */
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
  // Less than the shortest wait: followers hear from their leader at slightly different times.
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
