/** A problem must fit on one screen, so a terminal lists only its worst consequences. */

const LISTED_MAX = 3

/** @param lines One for each consequence, the worst first. */
export function firstConsequences(lines: readonly string[]): readonly string[] {
  if (lines.length <= LISTED_MAX) return lines
  // The last line of a long list counts the consequences that have no line of their own.
  const inLast = Number(/^[a-z ]+ (\d+) more: /i.exec(lines.at(-1) ?? '')?.[1] ?? 1)
  const more = lines.length - 1 + inLast - LISTED_MAX
  return [...lines.slice(0, LISTED_MAX), `Further consequences: ${more}. --json lists them.`]
}
