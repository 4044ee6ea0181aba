/**
 * With `keep_failed_runs`, failed runs have limits of their own. A dead letter must not outlive its
 * run, because its redrive would start a run without the steps, signals and cancellation.
 */
import type { FailureLimits } from '../../../storage/index.ts'
import type { QueueConfig } from '../../../wire/index.ts'
import { lettersInMemoryMax } from '../count-limits.ts'
import { OUTCOME_SETTINGS, type OutcomeLimits } from './job-store.ts'

const WITHOUT_LETTER_SECONDS = 30 * 86_400

/** Returns undefined if the failed runs of the queue are pruned like its other ended jobs. */
export function failureLimitsOf(
  { config, name }: { readonly config: QueueConfig; readonly name: string },
  { countMax, seconds }: OutcomeLimits,
): FailureLimits | undefined {
  if (!config.keep_failed_runs) return undefined
  // A time that the application has chosen may be a promise to delete personal data.
  const isChosen =
    typeof config.keep_jobs_seconds === 'number' || seconds < OUTCOME_SETTINGS.seconds
  return {
    seconds: isChosen ? seconds : Math.max(seconds, WITHOUT_LETTER_SECONDS),
    countMax: Math.max(countMax, config.dead_letters_max ?? lettersInMemoryMax(name, config)),
    expiresLetters: isChosen,
  }
}
