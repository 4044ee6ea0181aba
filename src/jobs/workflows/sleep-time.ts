/** Reads how long a run wants to sleep. */
import { InvalidOptionError } from '../../core/wire/browser.ts'
import { problemText } from '../client/problem-texts.ts'
import type { SleepTime } from './workflow-api.ts'

/** A time without an offset would depend on the time zone of each worker. */
const ISO_TIME = /^\d{4}-\d\d-\d\dT[\d:.]{5,18}(?:Z|[+-]\d\d:\d\d)$/

/**
 * Returns a duration in milliseconds, or a date that belongs to the step alone.
 * @throws {InvalidOptionError} If the value is no valid time.
 */
export function readSleepTime(given: SleepTime): number | Date {
  if (typeof given === 'number' && Number.isFinite(given)) return given
  const until: unknown = given instanceof Date ? given : Object(given).until
  const isTime =
    until instanceof Date ||
    typeof until === 'number' ||
    (typeof until === 'string' && ISO_TIME.test(until))
  const date = new Date(isTime ? until : Number.NaN)
  if (!Number.isNaN(date.getTime())) return date
  const shown = 'until' in Object(given) ? `{ until: ${String(until)} }` : String(given)
  throw new InvalidOptionError(problemText('sleep needs a time', shown))
}

/**
 * Returns whether a duration is about as long as the time since 1970. A deliberate wait of a
 * hundred years is not.
 */
export function looksLikeTimestamp(durationMs: number, nowSeconds: number): boolean {
  return Math.abs(durationMs / 1000 - nowSeconds) < nowSeconds / 10
}
