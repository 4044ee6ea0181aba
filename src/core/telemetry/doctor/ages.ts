/**
 * Updates ages such as "5 min ago" in stored sentences, so that a report from another node reads as
 * if it had been written now.
 */
import { duration } from './examination.ts'

/** Matches an age in the format of {@link duration}. */
const AGE = /(?<![\d.])(\d+) (s|min|h) ago\b/g
const UNIT_SECONDS: Readonly<Record<string, number>> = { s: 1, min: 60, h: 3_600 }

/** @param seconds The time since the text was written. */
export function aged(text: string, seconds: number): string {
  if (seconds < 1) return text
  return text.replace(
    AGE,
    (_, count: string, unit: string) =>
      `${duration(Number(count) * (UNIT_SECONDS[unit] ?? 1) + seconds)} ago`,
  )
}
