import { localTime } from '../output/table.ts'

/** Returns the local time with its milliseconds. */
export function preciseTime(seconds: number): string {
  const ms = Math.round(seconds * 1000)
  return `${localTime(Math.floor(ms / 1000))}.${String(ms % 1000).padStart(3, '0')}`
}
