/**
 * The walk from harmed work to the origin of its harm. The list of problems walks over findings
 * (finding-walk.ts), an investigation over the accounts of the history (chain.ts), and the search
 * for the source of a surge over its flows (surges/follow-surge.ts).
 *
 * At each *stop*, the harm is divided among *steps*, such as the children that have the added time.
 * The walk takes the step that has at least half of it, and whose end shows the same trouble. It
 * ends where no step does, and that stop is the origin of all the stops that lead to it.
 */

export interface Step {
  /** Its part of the harm, from 0 to 1. */
  readonly share: number
  /** Names the division to which it belongs. The shares of different ones are not added up. */
  readonly of?: string | undefined
  /** Set if the steps of its division count together, although they end at different origins. */
  readonly isJoint?: boolean | undefined
  /**
   * Set if it leads back to the callers of the work, such as to their added requests.
   */
  readonly isUpward?: boolean | undefined
}

/** The evidence over which a walk goes. */
export interface Ground<Stop, Taken extends Step> {
  /** The divisions are tried in the order of their first steps. */
  stepsFrom(stop: Stop): readonly Taken[]
  /** Returns the stops at the end of a step that can account for it, the most likely first. */
  endsOf(step: Taken, from: Stop): Iterable<Stop>
}

/** The next stop of each stop that is not an origin. It has no cycles. */
export type Causes<Stop> = ReadonlyMap<Stop, Stop>

export const CAUSE_SHARE_MIN = 0.5

/**
 * Walks from each start to its origin.
 *
 * Load is the one cause that flows downwards, and retries turn any fault into load. So the upward
 * steps come last, when it is known whether the added work leads back to the overloaded stop.
 *
 * @param starts If two stops explain each other, the earlier one becomes the consequence.
 * @param known Steps that have already been taken.
 */
export function walk<Stop, Taken extends Step>(
  starts: Iterable<Stop>,
  ground: Ground<Stop, Taken>,
  known: Causes<Stop> = new Map(),
): Causes<Stop> {
  const causeOf = new Map(known)
  const stops = new Set(starts)
  // Small steps may turn out to have one origin, once the stops behind them have been walked.
  for (const mayClimb of [false, true])
    for (let taken = -1; taken < causeOf.size;) {
      taken = causeOf.size
      for (const stop of stops) {
        const next = causeOf.has(stop) ? undefined : nextAfter(stop, ground, causeOf)
        if (next === undefined) continue
        stops.add(next.end)
        if (mayClimb || !next.step.isUpward) causeOf.set(stop, next.end)
      }
    }
  return causeOf
}

/** Returns the stops from this one to its origin, including both. */
export function pathFrom<Stop>(stop: Stop, causeOf: Causes<Stop>): Stop[] {
  const path = [stop]
  for (let next = causeOf.get(stop); next !== undefined; next = causeOf.get(next)) path.push(next)
  return path
}

export function originOf<Stop>(stop: Stop, causeOf: Causes<Stop>): Stop {
  return pathFrom(stop, causeOf).at(-1) as Stop
}

/** Returns the largest of the steps with one origin that together have half of a division. */
function nextAfter<Stop, Taken extends Step>(
  stop: Stop,
  ground: Ground<Stop, Taken>,
  causeOf: Causes<Stop>,
): { readonly step: Taken; readonly end: Stop } | undefined {
  const leadsAway = (end: Stop): boolean => originOf(end, causeOf) !== stop
  for (const steps of Map.groupBy(ground.stepsFrom(stop), ({ of }) => of).values()) {
    const confirmed = steps
      .toSorted((a, b) => b.share - a.share)
      .flatMap((step) => {
        const end = Iterator.from(ground.endsOf(step, stop)).find(leadsAway)
        return end === undefined ? [] : { step, end }
      })
    const byOrigin = Map.groupBy(confirmed, ({ end, step }) =>
      step.isJoint ? undefined : originOf(end, causeOf),
    )
    for (const alike of byOrigin.values())
      if (alike.reduce((sum, { step }) => sum + step.share, 0) >= CAUSE_SHARE_MIN) return alike[0]
  }
  return undefined
}
