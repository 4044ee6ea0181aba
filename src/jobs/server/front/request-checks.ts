/**
 * Validates numeric request arguments other than options. An invalid value is refused, because
 * substituting another one would hide the caller's mistake.
 */
import { QueueOptionError } from './errors.ts'

/**
 * @param given The value to check. Null and undefined are valid, and select the default.
 * @throws {QueueOptionError} If the value is not an integer of at least `least`.
 */
export function checkCount(
  queue: string,
  what: string,
  given: number | null | undefined,
  least: 0 | 1 = 1,
): void {
  if (given === null || given === undefined || (given >= least && Number.isInteger(given))) return
  const expected = `a whole number from ${least}`
  throw QueueOptionError.ofValue(`request to queue ${queue}`, what, given, expected)
}

/**
 * @param given The value to check. Null and undefined are valid, and select the default.
 * @throws {QueueOptionError} If the value is not a number of at least 0.
 */
export function checkSeconds(queue: string, what: string, given: number | null | undefined): void {
  if (given === null || given === undefined || given >= 0) return
  const expected = 'a number of seconds, 0 or more'
  throw QueueOptionError.ofValue(`request to queue ${queue}`, what, given, expected)
}
