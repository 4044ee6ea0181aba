/** Reads a time as an operator types it, in the time zone of this machine. */
import { InvalidArgumentError } from 'commander'
import { UsageError } from '../output/outcome.ts'

const SECONDS_OF: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3_600, d: 86_400 }
const SPAN = /^([1-9]\d{0,8}) ?([smhd])$/
const CLOCK =
  /^(?:(yesterday|\d{4}-\d\d-\d\d)[ T])?([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d)(?:\.\d{1,9})?)?(Z|[+-]\d\d:\d\d)?$/

/**
 * Returns Unix seconds. A time without a day means its latest occurrence, so `23:50` typed just
 * after midnight is ten minutes ago.
 * @throws UsageError
 */
export function timeOf(text: string, now: Date = new Date()): number {
  const seconds = text === 'now' ? 0 : secondsOf(text.replace(/ ago$/, ''))
  const at = seconds === undefined ? clockTime(withTime(text), now) : now.getTime() - seconds * 1000
  if (Number.isNaN(at)) {
    throw new UsageError(
      `'${text}' is not a time. Write 03:12, yesterday 23:50, 2026-03-14 03:12 or 20m ago.`,
    )
  }
  if (at > now.getTime()) throw new UsageError(`'${text}' is in the future.`)
  return at / 1000
}

/** Reads a span such as `90s`, `10m`, `2h` or `7d`. Returns undefined for any other text. */
function secondsOf(text: string): number | undefined {
  const [, number, unit = ''] = SPAN.exec(text) ?? []
  return number === undefined ? undefined : Number(number) * (SECONDS_OF[unit] ?? 1)
}

/** A day without a time means its beginning. */
function withTime(text: string): string {
  return /^\d{4}-\d\d-\d\d$/.test(text) ? `${text} 00:00` : text
}

/** Returns Unix milliseconds, or NaN. */
function clockTime(text: string, now: Date): number {
  const [, day, hour, minute = '', second = '00', zone] = CLOCK.exec(text) ?? []
  if (hour === undefined) return Number.NaN
  if (day !== undefined && day !== 'yesterday') {
    // `Date` would take 31 November for 1 December.
    if (new Date(day).toJSON()?.startsWith(day) !== true) return Number.NaN
    return Date.parse(`${day}T${hour.padStart(2, '0')}:${minute}:${second}${zone ?? ''}`)
  }
  if (zone !== undefined) return Number.NaN
  // Counting in calendar days keeps the time of day right when daylight saving time changes.
  const daysAgo = (days: number): number =>
    new Date(
      now.getFullYear(),
      now.getMonth(),
      now.getDate() - days,
      +hour,
      +minute,
      +second,
    ).getTime()
  return day === undefined && daysAgo(0) <= now.getTime() ? daysAgo(0) : daysAgo(1)
}

/** A number without a unit is seconds, as in the other commands. */
export function span(word: string): number {
  const seconds = secondsOf(word) ?? secondsOf(`${word}s`)
  if (seconds === undefined) throw new InvalidArgumentError('Expected 90s, 10m, 2h or 7d.')
  return seconds
}
