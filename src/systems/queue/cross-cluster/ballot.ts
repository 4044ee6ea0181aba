/**
 * A vote among clusters, by weight. It is over as soon as its outcome is certain: when those that
 * said yes have the weight that is needed, or when the rest cannot add what is missing.
 *
 * A cluster that answers twice, and differently, is faulty: its vote no longer counts, nor does its
 * weight.
 */
import type { ClusterOutcome } from '../../../wire/index.ts'

export type Verdict = 'open' | 'agreed' | 'not_agreed' | 'faulty'

/** A weight of 0: the cluster is asked, and its answer does not count. */
export type Voter = Pick<ClusterOutcome, 'vote' | 'weight'>

export interface BallotRules {
  /** Share of the weight that has to say yes, above 0 and up to 1. */
  readonly quorum: number
  /** Faulty clusters up to which the others may still agree. */
  readonly faultsMax: number
}

/** Two of three equal clusters are 0.67. */
const ROUNDING = 0.01

export function verdictOf(voters: Iterable<Voter>, { faultsMax, quorum }: BallotRules): Verdict {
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

/** The share of the weight that has said yes, 0 to 1. */
export function agreedShare(voters: Iterable<Voter>): number {
  let [yes, total] = [0, 0]
  for (const { vote, weight } of voters) {
    if (vote !== 'contradictory') total += weight
    if (vote === 'yes') yes += weight
  }
  return total === 0 ? 0 : yes / total
}
