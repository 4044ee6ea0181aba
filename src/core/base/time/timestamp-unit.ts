/** As Unix seconds this is the year 5138, and as Unix milliseconds it is the spring of 1973. */
const SECONDS_MAX = 1e11

/**
 * Returns whether a timestamp that should be in Unix seconds appears to be in milliseconds,
 * JavaScript's usual unit. Read as seconds, such a time would never be reached.
 */
export function looksLikeMilliseconds(unixSeconds: number): boolean {
  return unixSeconds >= SECONDS_MAX
}
