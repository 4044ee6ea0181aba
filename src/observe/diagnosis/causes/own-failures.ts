/**
 * Finds a bug in work of which most failures are those of a child. The walk follows the larger
 * part, so the smaller one needs a degradation of its own.
 */
import { accountOfFailures } from '../accounts/children.ts'
import type { Degradation } from '../detectors/degradation.ts'
import { CAUSE_SHARE_MIN } from './walk.ts'

const SHARE_MIN = 0.2
const FAILURES_MIN = 8
/** A bug that has been found stays so down to this part of the limits, so that it does not flap. */
const LASTING_PART = 0.5

export function ownFailuresBeside(all: Degradation, wasFound: boolean): Degradation | undefined {
  const { affected, affectedPerSecond = 0, books, levels, programmingError, series, symptom } = all
  if (symptom !== 'failures' || books === undefined || programmingError === undefined)
    return undefined
  const { example, share } = programmingError
  const part = wasFound ? LASTING_PART : 1
  if (share < part * SHARE_MIN || share * affected < part * FAILURES_MIN) return undefined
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
