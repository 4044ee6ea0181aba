/**
 * Ages in sentences grow while the sentences are kept. What another node has said is shown as it
 * would say it now.
 */
import { duration } from './examination.ts'

/** As {@link duration} writes it. */
const AGE = /(?<![\d.])(\d+) (s|min|h) ago\b/g
const UNIT_SECONDS: Readonly<Record<string, number>> = { s: 1, min: 60, h: 3_600 }

/** @param seconds since the text was written */
export function aged(text: string, seconds: number): string {
  if (seconds < 1) return text
  return text.replace(
    AGE,
    (_, count: string, unit: string) =>
      `${duration(Number(count) * (UNIT_SECONDS[unit] ?? 1) + seconds)} ago`,
  )
}
