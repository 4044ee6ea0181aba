/**
 * Looks past a chain that ends in a planned wait, such as a timer or an approval. Work needs all of
 * its children and parts, so one that is stuck holds it up however many others sleep. The oldest of
 * a group of stored runs may also be the only one whose child sleeps.
 */
import { type OpenWait, waitIds } from '../../../core/telemetry/index.ts'
import { CAUSE_MS_MIN } from './chain-wording.ts'
import {
  type FollowedWaits,
  followWaits,
  isContended,
  type Member,
  medianMsOf,
  memberOf,
  weightOf,
} from './follow-waits.ts'
import type { WaitGraph } from './wait-graph.ts'

type WaitTest = (wait: OpenWait) => boolean

const isHarmless: WaitTest = ({ is_fault }) => is_fault === false
/** The only stored wait that may be a fault is that for a signal. */
const isPlanned: WaitTest = (wait) => isHarmless(wait) || wait.kind === 'stored'

/** A sleeper that holds what others need is in their way, so it hides nothing. */
export function mayHideWaits({ stages }: FollowedWaits): boolean {
  const last = stages.at(-1) ?? []
  const endsAsPlanned = last.some(({ wait }) => wait && wait.on === undefined && isPlanned(wait))
  return endsAsPlanned && !isContended(stages.slice(0, -1))
}

/** Returns the ids that must be looked up, with all their holders, to find the hidden waits. */
export function hidingPlaces(graph: WaitGraph, start: readonly Member[]): string[] {
  const waits = start.flatMap(({ activity }) => graph.waitsOf(activity))
  return [...waits.flatMap(({ on }) => on ?? []), ...start.flatMap(sampleIdOf)]
}

/** Yields the chains that `planned` may hide. Those that end at a signal come last. */
export function* hiddenWaits(
  graph: WaitGraph,
  start: readonly Member[],
  planned: FollowedWaits,
): Generator<FollowedWaits> {
  const sample = start.flatMap((group) =>
    sampleIdOf(group)
      .flatMap((id) => graph.holdersOf(id))
      .map(({ activity }) => memberOf(graph, activity))
      .filter(({ wait }) => wait?.text === group.wait?.text),
  )
  // Younger runs may still be on their way to the planned wait, which took the oldest this long.
  const leadMs = medianMsOf(start) - medianMsOf(planned.stages.at(-1) ?? [])
  for (const isExcused of [isPlanned, isHarmless]) {
    const own = new StuckBranches(graph, isExcused, 0).follow(start)
    if (own !== undefined) yield own
    const others = new StuckBranches(graph, isExcused, 2 * leadMs).follow(sample)
    if (others !== undefined) yield others
  }
}

/** Only a group of stored jobs that wait for other jobs needs a sample. */
function sampleIdOf({ activity: { count = 1, job }, wait }: Member): string[] {
  return job && count > 1 && wait?.on !== undefined ? [waitIds.sample(job.queue)] : []
}

/** The part of a graph that leads to something which has lasted, and which is not excused. */
class StuckBranches {
  readonly #graph: WaitGraph
  readonly #isExcused: WaitTest
  readonly #msMin: number
  readonly #isStuckById = new Map<string, boolean>()

  constructor(graph: WaitGraph, isExcused: WaitTest, msMin: number) {
    this.#graph = graph
    this.#isExcused = isExcused
    this.#msMin = Math.max(CAUSE_MS_MIN.holder, msMin)
  }

  /** Returns undefined unless at least half of the work is stuck. */
  follow(start: readonly Member[]): FollowedWaits | undefined {
    const stuck = this.#among(start)
    if (stuck.length === 0 || weightOf(stuck) < weightOf(start) / 2) return undefined
    return followWaits(this.#graph, stuck, (holders) => {
      const chosen = this.#among(holders)
      return chosen.length > 0 ? chosen : holders
    })
  }

  #among(members: readonly Member[]): Member[] {
    return members.flatMap((member) => {
      const waits = this.#graph.waitsOf(member.activity)
      const wait = waits.find((one) => this.#isStuck(one))
      const isStuck = waits.length === 0 ? member.ms >= this.#msMin : wait !== undefined
      return isStuck ? { ...member, wait } : []
    })
  }

  #isStuck(wait: OpenWait): boolean {
    const { held_by, ms, on } = wait
    const holders = on === undefined || held_by !== undefined ? [] : this.#graph.holdersOf(on)
    if (on === undefined || holders.length === 0) return ms >= this.#msMin && !this.#isExcused(wait)
    if (!this.#isStuckById.has(on)) {
      // A wait that is reached again before it has been judged is part of a circle.
      this.#isStuckById.set(on, true)
      const members = holders.map(({ activity }) => memberOf(this.#graph, activity))
      this.#isStuckById.set(on, this.#among(members).length > 0)
    }
    return this.#isStuckById.get(on) === true
  }
}
