/** Decides whether and when a step is tried again after an attempt has thrown. */

import { backoffMs, describeThrown, type Env } from '../../core/base/index.ts'
import { isNonRetryable } from '../../core/client/non-retryable.ts'
import { POSTPONED_MAX, spreadOut } from '../../core/client/retry-after.ts'
import { retryAfterMs, type StoredError, storedError } from '../../core/wire/browser.ts'
import { WorkTimeLimitError } from '../client/job-errors.ts'
import { problemText } from '../client/problem-texts.ts'
import type { StepRecord } from '../wire/browser.ts'
import type { StepLimits, StepOptions } from './workflow-api.ts'
import { WorkflowDefinitionError } from './workflow-errors.ts'

const RETRIES = 3
/** A step that keeps beginning too late for `work({ forMs })` uses its retries after all. */
export const LATE_ATTEMPTS_MAX = 5
const RETRY_DELAYS = { initialMs: 1_000, maxMs: 300_000 }

export interface FailedAttempt {
  readonly step: string
  readonly attempt: number
  readonly error: unknown
  /** The total of the earlier attempts. */
  readonly postponed: StepRecord['postponed']
}

export interface StepRetry {
  /** The delay that the options of the step ask for. */
  readonly delayMs: number
  /** The wait that the provider has asked for with some time added at random, or 0. */
  readonly pauseMs: number
  readonly postponed: StepRecord['postponed']
}

/** Whether an ordinary failure of this attempt would leave no retry. */
export function isLastAttempt(
  { retries = RETRIES }: StepOptions<StepLimits>,
  { attempt, postponed }: Pick<FailedAttempt, 'attempt' | 'postponed'>,
): boolean {
  return retries === 0 || attempt - (postponed?.count ?? 0) > retries
}

/**
 * Returns undefined if the step has failed for good. Being told to wait uses no retry. But a step
 * with `retries: 0`, or whose `retryDelayMs` returns false, is never repeated: the refusal may have
 * come after the step's first effect.
 * @throws {WorkflowDefinitionError} If `retryDelayMs` throws or returns nonsense.
 */
export function retryAfterFailure(
  { clock, random }: Env,
  { retries = RETRIES, retryDelayMs: delay }: StepOptions<StepLimits>,
  { attempt, error, postponed, step }: FailedAttempt,
): StepRetry | undefined {
  if (retries === 0 || isNonRetryable(error) || isFinal(storedError(error))) return undefined
  const askedMs = retryAfterMs(error, clock.wall() * 1000)
  const total = { count: (postponed?.count ?? 0) + 1, ms: (postponed?.ms ?? 0) + askedMs }
  const isFree = askedMs > 0 && total.count <= POSTPONED_MAX.count && total.ms <= POSTPONED_MAX.ms
  const failures = attempt - (postponed?.count ?? 0)
  if (failures > retries && !isFree) return undefined
  const number = Math.min(failures, retries)
  const delayMs =
    typeof delay === 'function'
      ? checkedDelayMs(step, () => delay(number, error))
      : (delay ?? backoffMs(RETRY_DELAYS, number, random.next()))
  if (delayMs === false) return undefined
  const pauseMs = askedMs && spreadOut(askedMs, random.next())
  return { delayMs, pauseMs, postponed: isFree ? total : postponed }
}

/**
 * Returns a retry that does not count, if the end of `work({ forMs })` has interrupted an attempt
 * that was not at fault. As after a crash, this also repeats a step with `retries: 0`.
 * @param hasProgressed Whether the attempt has stored a checkpoint or an inner step.
 */
export function retryAfterTimeLimit(
  { error, postponed }: FailedAttempt,
  hasProgressed: boolean,
): StepRetry | undefined {
  if (!(error instanceof WorkTimeLimitError)) return undefined
  const { count = 0, late = 0, ms = 0 } = postponed ?? {}
  if (!hasProgressed && (!error.beganLate || late >= LATE_ATTEMPTS_MAX)) return undefined
  const total = { count: count + 1, ms, late: hasProgressed ? 0 : late + 1 }
  return { delayMs: 0, pauseMs: 0, postponed: total }
}

/** Whether the attempt, or a step inside it, has ended with an error that allows no retry. */
function isFinal({ cause, code, name }: StoredError): boolean {
  if (name === 'StepFailedError' && cause) return isFinal(cause)
  return name === 'WorkflowDefinitionError' || code === 'non_retryable'
}

function checkedDelayMs(step: string, ask: () => number | false): number | false {
  let ms: number | false
  try {
    ms = ask()
  } catch (cause) {
    const problem = problemText('retryDelayMs has thrown', step, describeThrown(cause).message)
    throw new WorkflowDefinitionError(problem, { cause })
  }
  if (ms === false || Number.isFinite(ms)) return ms
  throw new WorkflowDefinitionError(problemText('retryDelayMs is invalid', step, String(ms)))
}
