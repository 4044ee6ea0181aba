/**
 * Follows stuck work through the wait-for graph: what it waits for, who holds that, and what the
 * holders wait for. It knows no kind of wait.
 *
 * Each step takes the wait that at least half of the activities are in. By Little's law, their
 * share of a snapshot is also their share of the time.
 */
import type { OpenWait } from '../../../core/telemetry/index.ts'
import type { Holding, PlacedActivity, WaitGraph } from './wait-graph.ts'

export interface Member extends Holding {
  /** The number of operations that it stands for. */
  readonly weight: number
  /** The id of what it holds, and the stage before waits for. */
  readonly held?: string | undefined
  readonly wait: OpenWait | undefined
}

export interface FollowedWaits {
  /** The members of one stage all have the same wait, unless the chain ends there as `divided`. */
  readonly stages: readonly (readonly Member[])[]
  readonly end: 'holder' | 'leak' | 'circle' | 'edge' | 'divided'
}

const STAGES_MAX = 12

/**
 * @param start It must not be empty.
 * @param narrow Chooses one or more holders to follow, up to the first contended wait.
 */
export function followWaits(
  graph: WaitGraph,
  start: readonly Member[],
  narrow = (holders: readonly Member[]) => holders,
): FollowedWaits {
  const stages: (readonly Member[])[] = []
  for (let members = start; ;) {
    const most = majorityOf(members)
    stages.push(most ?? members)
    if (most === undefined) return { stages, end: 'divided' }
    const { activity, wait } = most[0] as Member
    if (wait === undefined) return { stages, end: activity.has_ended ? 'leak' : 'holder' }
    // Two pools of one server share a stage. If the holders of only one were followed, reaching the
    // other is no circle.
    const passed = new Set<string | undefined>(stages.flat().flatMap((one) => one.held ?? []))
    // One holder that goes on is enough to let the others through.
    if (most.every((one) => passed.has(one.wait?.on)))
      return most.length === members.length
        ? { stages, end: 'circle' }
        : { stages: stages.with(-1, members), end: 'divided' }
    const ids = most.flatMap((one) => one.wait?.on ?? [])
    const held = new Set([...new Set(ids)].filter((id) => graph.holdersOf(id).length > 0))
    const isKnown = ids.filter((id) => held.has(id)).length >= most.length / 2
    if (!isKnown || stages.length === STAGES_MAX) return { stages, end: 'edge' }
    members = holdersOf(graph, most, new Set([...passed, ...ids]))
    if (!isContended(stages)) members = narrow(members)
  }
}

/** Whether any of these stages waits for something that other work competes for. */
export function isContended(stages: FollowedWaits['stages']): boolean {
  return stages.some(([first]) => first?.wait?.held_by !== undefined)
}

export function memberOf(
  graph: WaitGraph,
  activity: PlacedActivity,
  wait = graph.waitsOf(activity)[0],
): Member {
  return { activity, wait, ms: activity.ms, weight: activity.count ?? 1 }
}

function holdersOf(
  graph: WaitGraph,
  waiters: readonly Member[],
  passed: ReadonlySet<string | undefined>,
): Member[] {
  return weighted(graph, waiters).map((holder) => {
    // Code that runs many queries at once holds and awaits one pool, but its queries go on. It is
    // in its own way only if it has begun to wait after it took hold.
    const waits = graph.waitsOf(holder.activity)
    const onward = waits.find(({ on }) => !passed.has(on))
    return { ...holder, wait: onward ?? waits.find(({ ms }) => ms <= holder.ms) }
  })
}

/**
 * Divides the weight of the waiters among their holders. Otherwise nine locks with one waiter each
 * would count for more than one lock with a hundred.
 */
function weighted(graph: WaitGraph, waiters: readonly Member[]): Omit<Member, 'wait'>[] {
  return [...Map.groupBy(waiters, ({ wait }) => wait?.on)].flatMap(([id, alike]) => {
    const holders = id === undefined ? [] : graph.holdersOf(id)
    return holders.map((holder) => ({
      ...holder,
      held: id,
      weight: weightOf(alike) / holders.length,
    }))
  })
}

function majorityOf(members: readonly Member[]): readonly Member[] | undefined {
  const groups = Map.groupBy(members, ({ activity, wait }) => wait?.text ?? activity.has_ended)
  const isWaiting = ([first]: readonly Member[]) => Number(first?.wait !== undefined)
  const [largest = []] = [...groups.values()].sort(
    (a, b) => weightOf(b) - weightOf(a) || isWaiting(b) - isWaiting(a),
  )
  return weightOf(largest) >= weightOf(members) / 2 ? largest : undefined
}

export function weightOf(members: readonly Member[]): number {
  return members.reduce((sum, { weight }) => sum + weight, 0)
}

/** Returns the weighted median of the times for which they have waited, or else held. */
export function medianMsOf(members: readonly Member[]): number {
  const msOf = ({ ms, wait }: Member): number => wait?.ms ?? ms
  let rest = weightOf(members) / 2
  for (const member of members.toSorted((a, b) => msOf(b) - msOf(a))) {
    rest -= member.weight
    if (rest <= 0) return msOf(member)
  }
  return 0
}
