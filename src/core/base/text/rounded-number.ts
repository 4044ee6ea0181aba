/**
 * Rounds a measurement to the three significant digits that people read. The rounded value changes
 * less often than the full fifteen digits.
 */
export function threeDigits(value: number): number {
  return Number(value.toPrecision(3))
}
