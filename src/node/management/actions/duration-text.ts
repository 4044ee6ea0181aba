import { counted } from '../../../core/base/index.ts'

/** Formats minutes in the largest whole unit, such as `90 minutes`, `2 hours` or `1 day`. */
export function minutesText(minutes: number): string {
  if (minutes % 1_440 === 0) return counted(minutes / 1_440, 'day')
  return minutes % 60 === 0 ? counted(minutes / 60, 'hour') : counted(minutes, 'minute')
}
