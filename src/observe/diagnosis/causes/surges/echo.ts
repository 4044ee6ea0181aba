/**
 * Infers that a dependency calls a route back for each request that the route's work sends to it.
 * No header connects the two, so the only evidence is their counts.
 *
 * That both rise together proves nothing, because any surge of a route reaches its dependencies.
 * But behind a growing line, a limit sets the pace of the outgoing requests, and ordinary clients
 * cannot know that pace. If the route then gets its usual traffic plus one request for each
 * outgoing one, it is the route that follows the dependency.
 */
import { callingWork } from '../../../../core/base/index.ts'
import { per } from '../../accounts/sheet.ts'
import type { Change } from '../../accounts/time.ts'
import { type Flow, type Flows, hasGrown } from './flows.ts'

/** The operations in each step of both periods. All steps have the same length. */
export type StepCounts = Readonly<Record<keyof Change, readonly number[]>>

export interface CountHistory {
  /** @param caller If it is given, only the operations with this label `caller` count. */
  countsOf(work: string, caller?: string): Promise<StepCounts>
  /** Whether a member of any cluster serves this dependency. Its own requests are then known. */
  isServed(dependency: string): Promise<boolean>
}

const REACHED_MAX = 100
const DEPENDENCIES_MAX = 4
const STEPS_MIN = 3
/** The variance that a count gets from the requests which are under way when its step ends. */
const EDGE_VARIANCE = 2
/** The counts must be this many times as likely with an echo as without one. */
const ODDS_MIN = 10

/** Returns the flows from the route to the dependency that seems to call it back. */
export async function echoTo(
  flows: Flows,
  route: string,
  history: CountHistory,
): Promise<{ path: Flow[]; alternatives: string[] } | undefined> {
  const fitting: Flow[][] = []
  for (const path of pacedPaths(flows, route).slice(0, DEPENDENCIES_MAX)) {
    const [first, last] = [path[0], path.at(-1)] as [Flow, Flow]
    if (await history.isServed(last.to)) continue
    const [incoming, outgoing] = await Promise.all([
      history.countsOf(route),
      history.countsOf(last.to, last.sender),
    ])
    const { before, now } = flows.arrivalsAt(route)
    // A route that now acts on more of its requests may have been ignoring the echo until then.
    const actsOnMore = hasGrown({
      before: per(first.rate.before, before),
      now: per(first.rate.now, now),
    })
    // Code that reads before it writes gets one echo for several requests.
    const once = Math.min(1, per(flows.executionsBehind(last).now, last.rate.now))
    const fits = [1, once].some(
      (each) =>
        isEcho(incoming, outgoing, { before: 0, now: each }) ||
        (actsOnMore && isEcho(incoming, outgoing, { before: each, now: each })),
    )
    if (fits) fitting.push(path)
  }
  const [, ...alternatives] = new Set(fitting.flatMap((one) => one.at(-1)?.to ?? []))
  return fitting[0] && { path: fitting[0], alternatives }
}

/** Returns the ways on which the surge of a route passes a line, and then leaves the fabric. */
function pacedPaths(flows: Flows, route: string): Flow[][] {
  const reached = new Map<string, Flow[]>([[route, []]])
  const leaving: Flow[][] = []
  for (const [work, path] of reached)
    for (const flow of flows.outOf(work)) {
      if (!hasGrown(flow.rate) || reached.has(flow.to) || flows.isPooled(flow.to)) continue
      if (callingWork(flow.to).kind === 'dependency') leaving.push([...path, flow])
      else if (reached.size < REACHED_MAX) reached.set(flow.to, [...path, flow])
    }
  return leaving.filter((path) => path.some((flow) => flows.hasLineBefore(flow)))
}

/**
 * Takes the supposed echo out of the incoming requests, and computes a Bayes factor for the rest.
 * With an echo, the rest has the mean and the variance that it had before. Without one, its mean
 * could be anything up to the whole traffic, and it varies as much as the whole traffic does.
 *
 * @param each The echoes of one outgoing request.
 * @internal
 */
export function isEcho(incoming: StepCounts, outgoing: StepCounts, each: Change): boolean {
  const restOf = (time: keyof Change) =>
    incoming[time].map((count, step) => count - each[time] * (outgoing[time][step] ?? 0))
  const [before, now] = [withoutOutliers(restOf('before')), restOf('now')]
  if (Math.min(before.length, now.length) < STEPS_MIN) return false
  const [usual, whole] = [meanOf(before), meanOf(incoming.now)]
  const usualVariance = squaresOf(before) / (before.length - 1)
  // Random arrivals have a variance equal to their mean, which a few steps often understate.
  const isRandom = usualVariance > Math.max(1, usual / 5)
  const variance = isRandom ? Math.max(usual, usualVariance) : usualVariance
  const withEcho = EDGE_VARIANCE + variance
  const without = Math.max(withEcho, isRandom ? whole : 0)
  const ofMean = withEcho * (1 / before.length + 1 / now.length)
  const byMean = Math.log(whole) + logDensity((meanOf(now) - usual) ** 2, 1, ofMean)
  const scatter = (expected: number) => logDensity(squaresOf(now), now.length - 1, expected)
  // A script sends more evenly than users do, so a low variance is not enough by itself.
  return byMean > 0 && byMean + scatter(withEcho) - scatter(without) >= Math.log(ODDS_MIN)
}

/** Returns the log-likelihood of some normal deviations, given the sum of their squares. */
function logDensity(squares: number, count: number, variance: number): number {
  return -(squares / variance + count * Math.log(2 * Math.PI * variance)) / 2
}

/** The earlier period may include the start of the application, or the beginning of the surge. */
function withoutOutliers(counts: readonly number[]): number[] {
  const first = counts.findIndex((count) => count !== 0)
  const begun = counts.length - first > STEPS_MIN ? counts.slice(first + 1) : counts
  const median = begun.toSorted((a, b) => a - b)[begun.length >> 1] ?? 0
  return begun.filter((count) => (count - median) ** 2 <= 9 * Math.max(1, median))
}

function meanOf(counts: readonly number[]): number {
  return counts.reduce((sum, count) => sum + count, 0) / counts.length
}

function squaresOf(counts: readonly number[]): number {
  const mean = meanOf(counts)
  return counts.reduce((sum, count) => sum + (count - mean) ** 2, 0)
}
