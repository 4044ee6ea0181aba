/**
 * Finds a bug in work of which most failures are those of a child. The walk follows the larger
 * part, so the smaller one needs a degradation of its own.
 */
import { accountOfFailures } from '../accounts/children.ts'
import type { Degradation } from '../detectors/degradation.ts'
import { CAUSE_SHARE_MIN } from './walk.ts'

/** A failing child also causes errors without a request, such as those of a circuit breaker. */
const PROGRAMMING_ERROR = /\b(?:Assertion|Range|Reference|Syntax|Type)Error\b/
const SHARE_MIN = 0.2
const FAILURES_MIN = 8

export function ownFailuresBeside(all: Degradation): Degradation | undefined {
  const { affected, affectedPerSecond = 0, books, levels, nextError, series, symptom } = all
  if (symptom !== 'failures' || books === undefined || nextError === undefined) return undefined
  const { example, share } = nextError
  if (share < SHARE_MIN || share * affected < FAILURES_MIN || !PROGRAMMING_ERROR.test(example))
    return undefined
  const { terms } = accountOfFailures(books, series.operation)
  const ofChildren = terms.reduce((sum, term) => sum + term.share, 0)
  if (ofChildren < CAUSE_SHARE_MIN || 1 - ofChildren < share / 2) return undefined
  return {
    ...all,
    isOwnPart: true,
    error: example,
    hasOtherErrors: false,
    books: undefined,
    harm: undefined,
    levels: { ...levels, now: share * levels.now },
    affected: Math.round(share * affected),
    affectedPerSecond: share * affectedPerSecond,
  }
}
