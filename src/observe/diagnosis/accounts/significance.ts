/**
 * The one statistical test that the detectors share. Every measure is reduced to a proportion: the
 * operations that failed, were lost, or took longer than a threshold. Counting exceedances needs no
 * assumption about the distribution of durations, so heavy tails do not distort it.
 */

export interface Proportion {
  readonly bad: number
  readonly total: number
}

/** The budget of false alarms stops shrinking after this many intervals, which is 100 hours. */
const HORIZON_INTERVALS = 36_000
/** Even a single test on a new fabric needs this much evidence, about three standard deviations. */
export const EVIDENCE_MIN = 6

export function shareOf({ bad, total }: Proportion): number {
  return total === 0 ? 0 : bad / total
}

export function added(a: Proportion, b: Proportion): Proportion {
  return { bad: a.bad + b.bad, total: a.total + b.total }
}

/**
 * Returns the log-likelihood ratio for the hypothesis that `seen` has a higher share than `usual`,
 * or 0 if it has not. This is half the statistic of the two-sample G-test (Sokal and Rohlf,
 * Biometry, chapter 17). A small baseline therefore yields little evidence.
 */
export function evidenceOfRise(seen: Proportion, usual: Proportion): number {
  if (shareOf(seen) <= shareOf(usual)) return 0
  return logLikelihood(seen) + logLikelihood(usual) - logLikelihood(added(seen, usual))
}

/** Returns the log-likelihood ratio of a higher share against a share that is known exactly. */
export function evidenceAbove(seen: Proportion, share: number): number {
  if (shareOf(seen) <= share) return 0
  const good = seen.total - seen.bad
  return logLikelihood(seen) - seen.bad * Math.log(share) - good * Math.log(1 - share)
}

/**
 * Returns the evidence that a finding needs. By the Chernoff bound, chance alone reaches a ratio of
 * h with a probability of at most e^-h. Bonferroni's correction divides the budget among all tests
 * so far, so the number of false alarms does not grow with the number of subjects.
 * @param tests How many series are tested in each interval, in the whole cluster.
 */
export function evidenceNeeded(tests: number, intervals: number): number {
  return Math.max(EVIDENCE_MIN, Math.log(tests * Math.min(intervals, HORIZON_INTERVALS)))
}

function logLikelihood({ bad, total }: Proportion): number {
  const term = (count: number): number => (count > 0 ? count * Math.log(count / total) : 0)
  return term(bad) + term(total - bad)
}
