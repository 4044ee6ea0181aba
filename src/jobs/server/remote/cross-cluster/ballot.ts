/**
 * A weighted vote among clusters. It ends as soon as the outcome is certain: when the yes votes
 * reach the required weight, or when the remaining votes cannot reach it.
 *
 * A cluster that gives two different answers is faulty. Neither its vote nor its weight counts.
 */
import type { ClusterOutcome } from '../../../wire/index.ts'

export type BallotVerdict = 'open' | 'agreed' | 'not_agreed' | 'faulty'

/** A cluster with a weight of 0 is asked, but its answer does not count. */
export type Voter = Pick<ClusterOutcome, 'vote' | 'weight'>

export interface BallotRules {
  /** The fraction of the total weight that must vote yes. It is above 0 and at most 1. */
  readonly quorum: number
  /** The maximum number of faulty clusters with which the vote can still succeed. */
  readonly faultsMax: number
}

/** A tolerance, so that two of three equally weighted clusters meet a quorum of 0.67. */
const ROUNDING = 0.01

export function verdictOf(
  voters: Iterable<Voter>,
  { faultsMax, quorum }: BallotRules,
): BallotVerdict {
  let [yes, waiting, total, faults] = [0, 0, 0, 0]
  for (const { vote, weight } of voters) {
    if (vote === 'contradictory') {
      faults++
      continue
    }
    total += weight
    if (vote === 'yes') yes += weight
    if (vote === null) waiting += weight
  }
  if (faults > faultsMax) return 'faulty'
  const isEnough = (weight: number) => total > 0 && weight / total >= quorum - ROUNDING
  if (isEnough(yes)) return 'agreed'
  if (isEnough(yes + waiting)) return 'open'
  return faults > 0 ? 'faulty' : 'not_agreed'
}

/** Returns the fraction of the weight that has voted yes, from 0 to 1. */
export function agreedShare(voters: Iterable<Voter>): number {
  let [yes, total] = [0, 0]
  for (const { vote, weight } of voters) {
    if (vote !== 'contradictory') total += weight
    if (vote === 'yes') yes += weight
  }
  return total === 0 ? 0 : yes / total
}
