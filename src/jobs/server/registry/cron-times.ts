/** Reads the cron expression and the time zone of a schedule. */
import { Cron, CronPattern } from 'croner'
import { QueueScheduleError } from './schedule-errors.ts'

export interface CronTimes {
  /** The schedule's name, for error messages. */
  readonly name: string
  readonly cron: string
  readonly time_zone: string
}

/** The last values of the fields: second, minute, hour, day, month, weekday and year. */
const LAST_VALUES = [59, 59, 23, 31, 12, 6, 9999]

/**
 * Returns the next due time, or undefined if there is none.
 * @throws {QueueScheduleError} If the cron expression or the time zone is invalid.
 */
export function nextDue({ cron, name, time_zone }: CronTimes, afterMs: number): number | undefined {
  if (!isTimeZone(time_zone)) {
    throw new QueueScheduleError(
      `schedule ${name}: the time zone ${JSON.stringify(time_zone)} is unknown; use a name such as Europe/Berlin or UTC`,
    )
  }
  try {
    return new Cron(withFixedTimes(cron), {
      timezone: time_zone,
      paused: true,
      fixedTimeRule: 'no-wildcard',
    })
      .nextRun(new Date(afterMs))
      ?.getTime()
  } catch (error) {
    throw new QueueScheduleError(
      `schedule ${name}: ${JSON.stringify(cron)} is not a cron expression; write minute, hour, day, month and weekday, such as "0 9 * * 1-5"`,
      { cause: error },
    )
  }
}

/**
 * Expands the seconds, minutes and hours into explicit lists for a schedule with fixed hours. With
 * a wildcard or step in any of those fields, croner runs the schedule twice in the hour that
 * daylight saving time repeats, and omits it in the hour that is skipped.
 */
function withFixedTimes(cron: string): string {
  const fields = cron.trim().split(/\s+/)
  const hourAt = fields.length > 5 ? 2 : 1
  const times = fields.slice(0, hourAt + 1)
  const isEveryHour = /^[*?]/.test(times[hourAt] ?? '*')
  if (isEveryHour || !times.some((field) => /[*?/]/.test(field))) return cron
  const { hour, minute, second } = new CronPattern(cron)
  const listed = [second, minute, hour].map((isMeant) =>
    [...isMeant.keys()].filter((value) => isMeant[value] === 1).join(','),
  )
  return [...listed.slice(2 - hourAt), ...fields.slice(hourAt + 1)].join(' ')
}

function isTimeZone(name: string): boolean {
  try {
    return name !== '' && new Intl.DateTimeFormat('en', { timeZone: name }) !== undefined
  } catch {
    return false
  }
}

/**
 * Rewrites steps such as `5/15`, which Quartz and Kubernetes allow, as `5-59/15`. Schedules are
 * stored in that form, because croner reads no other.
 */
export function withRangedSteps(cron: string): string {
  const fields = cron.trim().split(/\s+/)
  const ranged = fields.map((field, index) => {
    const at = fields.length > 5 ? index : index + 1
    // A step over all hours must become a wildcard, which matters for daylight saving time.
    return field.replace(/(?<=^|,)(\w+)\//g, (_, first: string) =>
      at <= 2 && /^0+\/\d+$/.test(field) ? '*/' : `${first}-${LAST_VALUES[at]}/`,
    )
  })
  return ranged.some((field, index) => field !== fields[index]) ? ranged.join(' ') : cron
}

/** Returns the place that `Intl` takes an abbreviation for, or undefined for any other zone. */
export function placeOfAbbreviation(zone: string): string | undefined {
  if (!/^[a-z]{2}t$/i.test(zone) || !isTimeZone(zone)) return undefined
  const { timeZone } = new Intl.DateTimeFormat('en', { timeZone: zone }).resolvedOptions()
  return timeZone.includes('/') ? timeZone : undefined
}
