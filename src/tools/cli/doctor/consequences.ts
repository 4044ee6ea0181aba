/** A problem must fit on one screen, so a terminal lists only its worst consequences. */
import { distinctConsequences, type Problem } from '../../../core/wire/index.ts'

const LISTED_MAX = 3

export function consequenceLines(problem: Problem, lead: string): readonly string[] {
  const lines = distinctConsequences(problem).map(({ summary }) => `${lead}: ${summary}`)
  return withRest(lines, problem.consequences.length)
}

/**
 * Shortens the consequences of a finding that no node lists as a problem.
 * @param lines One for each consequence, the worst first.
 */
export function firstConsequences(lines: readonly string[]): readonly string[] {
  // The last line of a long list counts the consequences that have no line of their own.
  const inLast = Number(/^[a-z ]+ (\d+) more: /i.exec(lines.at(-1) ?? '')?.[1] ?? 1)
  return withRest(lines, lines.length - 1 + inLast)
}

function withRest(lines: readonly string[], total: number): readonly string[] {
  const listed = lines.slice(0, LISTED_MAX)
  const more = total - listed.length
  return more === 0 ? listed : [...listed, `Further consequences: ${more}. --json lists them.`]
}
