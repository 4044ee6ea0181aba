/** A problem must fit on one screen, so a terminal lists only its worst consequences. */

const LISTED_MAX = 3

/** @param lines One for each consequence, the worst first. */
export function firstConsequences(lines: readonly string[]): readonly string[] {
  if (lines.length <= LISTED_MAX) return lines
  const more = lines.length - LISTED_MAX
  return [...lines.slice(0, LISTED_MAX), `Further consequences: ${more}. --json lists them.`]
}
