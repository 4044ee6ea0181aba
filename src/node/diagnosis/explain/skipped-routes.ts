/**
 * Explains why a route was not chosen: its score, or the tie-break that decided between equal
 * scores.
 */
import type { PlanStep } from '../../../core/rpc/index.ts'
import type { ExplainedReason } from '../../../core/telemetry/index.ts'
import type { RouteCandidate } from '../../../federation/routing/index.ts'

/**
 * @param selected The best route, or null if no route qualifies.
 * @param way The planning step that decided where a message goes.
 */
export function whySkipped(
  route: RouteCandidate,
  selected: RouteCandidate | null,
  way: PlanStep | undefined,
): ExplainedReason {
  if (route === selected || selected === null) {
    const instead = way?.outcome === 'chosen' ? `, and ${way.step} was asked before` : ''
    return { code: 'passed_over', text: `is the best of the routes announced${instead}` }
  }
  if (route.score !== selected.score)
    return {
      code: 'passed_over',
      text: `has the score ${route.score}; lower is better, and the best has ${selected.score}`,
    }
  return {
    code: 'tie_break',
    text: `has the same score, ${route.score}, and ${tieBreakText(route, selected)}`,
  }
}

/** Checks the tie-breakers in the same order in which routes are compared. */
function tieBreakText(route: RouteCandidate, selected: RouteCandidate): string {
  for (const [index, { name, value }] of route.tiebreakers.entries()) {
    const best = selected.tiebreakers[index]?.value
    if (best !== value)
      return `loses by ${name}: ${shownTie(name, value)}, the best has ${shownTie(name, best)}`
  }
  if (route.path.hops.join('\n') !== selected.path.hops.join('\n'))
    return `loses by the names on its path: those of the best come first in the alphabet`
  if (selected.via_node === undefined)
    return `leaves through ${route.via_node}; the best leaves over a link of this node`
  return `loses by the node it leaves through: ${route.via_node}, the best has ${selected.via_node}`
}

/**
 * A tie-breaker that prefers higher values compares them negated, so the sign is restored for
 * display.
 */
function shownTie(name: string, value: number | string | undefined): string {
  return String(name === 'reliability_score' && typeof value === 'number' ? -value : value)
}
