/**
 * Checks numbers that callers give besides options. A wrong one is refused, for another number in
 * its place would hide the caller's fault.
 */
import { QueueOptionError } from './errors.ts'

/**
 * @param given null, undefined: the default holds.
 * @throws QueueOptionError
 */
export function checkCount(
  queue: string,
  what: string,
  given: number | null | undefined,
  least: 0 | 1 = 1,
): void {
  if (given === null || given === undefined || (given >= least && Number.isInteger(given))) return
  const expected = `a whole number from ${least}`
  throw new QueueOptionError(`request to queue ${queue}`, what, given, expected)
}

/**
 * @param given null, undefined: the default holds.
 * @throws QueueOptionError
 */
export function checkSeconds(queue: string, what: string, given: number | null | undefined): void {
  if (given === null || given === undefined || given >= 0) return
  const expected = 'a number of seconds, 0 or more'
  throw new QueueOptionError(`request to queue ${queue}`, what, given, expected)
}
