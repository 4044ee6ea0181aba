/** Validates the options of a job's handle. A page that only follows jobs needs no others. */
import { optionRules as is, type OptionRules } from '../../core/base/index.ts'
import { checkByRules, type Rules } from '../../core/client/check-options.ts'
import type { JobCancelOptions, JobWaitOptions, JobWatchOptions } from './job-api.ts'

const RULES = {
  cancel: { force: is.flag } satisfies OptionRules<JobCancelOptions>,
  result: {
    signal: is.abortSignal,
    timeoutMs: is.milliseconds,
  } satisfies OptionRules<JobWaitOptions>,
  progress: { signal: is.abortSignal },
  watch: { signal: is.abortSignal, pastEnd: is.flag } satisfies OptionRules<JobWatchOptions>,
  output: {
    after: {
      holds: (value) => Number.isSafeInteger(value) && (value as number) >= 0,
      wanted: '0 or the offset of an event, as a number',
    },
    signal: is.abortSignal,
  },
} as const satisfies Record<string, Rules>

/** @throws {InvalidOptionError} If an option is unknown or invalid. */
export function checkHandleOptions(where: keyof typeof RULES, given: object): void {
  checkByRules(where, given, RULES[where])
}
