/** The year 5138; in milliseconds, the spring of 1973. */
const SECONDS_MAX = 1e11

/**
 * Whether a time in Unix seconds was given in milliseconds, the unit of JavaScript: such a time
 * would never come.
 */
export function looksLikeMilliseconds(unixSeconds: number): boolean {
  return unixSeconds >= SECONDS_MAX
}
