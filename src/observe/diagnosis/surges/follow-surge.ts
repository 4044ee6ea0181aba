/**
 * Follows a surge upstream, from each piece of work to the sender of most of its added arrivals.
 * The walk ends at a source, or where it has been before.
 */
import { callingWork } from '../../../core/base/index.ts'
import { type Change, growthOf } from '../accounts/time.ts'
import { type CountHistory, echoTo } from './echo.ts'
import { type Flow, type Flows, hasGrown, rateOfAll } from './flows.ts'

export interface SurgeOrigin {
  /**
   * An `echo` is a circle whose last step, from a dependency back to a route, is inferred. In a
   * `sequence`, each round also starts the next, but the work does not accumulate, as in paging.
   */
  readonly is: 'source' | 'sequence' | 'circle' | 'echo'
  /** The flows from the source to the surge, or around the circle. It is never empty. */
  readonly path: readonly Flow[]
  /** Other dependencies whose requests fit an echo as well. */
  readonly alternatives?: readonly string[]
}

const STEPS_MAX = 12

/** Returns undefined if the work gets no more than before, or if no sender has half of the rise. */
export async function followSurge(
  flows: Flows,
  work: string,
  { history, isEscalating }: { readonly history: CountHistory; readonly isEscalating: boolean },
): Promise<SurgeOrigin | undefined> {
  let path: Flow[] = []
  let flow = mainOf(flows.into(work))
  for (let step = 0; flow !== undefined && step < STEPS_MAX; step++) {
    const { from, to } = flow
    path = [flow, ...path]
    if (from === undefined) {
      const echo = callingWork(to).kind === 'route' ? await echoTo(flows, to, history) : undefined
      if (echo !== undefined) return { is: 'echo', ...echo }
      break
    }
    const circle = path.slice(0, path.findIndex((one) => one.to === from) + 1)
    if (circle.length === 0) {
      flow = mainOf(flows.into(from))
      continue
    }
    // Recursion and paging are circles too. They only pass a surge on, if their input has it.
    const members = new Set<string | undefined>(circle.map((one) => one.to))
    const arrivals = circle.flatMap((one) => flows.into(one.to))
    const inputs = arrivals.filter((one) => !members.has(one.from))
    if (!passesOn(rateOfAll(inputs), rateOfAll(arrivals)))
      return { is: isEscalating ? 'circle' : kindAtSteadyPace(flows, circle), path: circle }
    flow = mainOf(inputs)
    const entry = flow?.to ?? from
    path = path.slice(path.findIndex((one) => one.to === entry) + 1)
  }
  // A sender that runs as often as before, but sends more each time, is itself the source.
  const source = path.findLastIndex(
    ({ from, rate }) => from !== undefined && !passesOn(flows.arrivalsAt(from), rate),
  )
  return path.length === 0 ? undefined : { is: 'source', path: path.slice(Math.max(0, source)) }
}

/** Work that never leaves a circle either raises its traffic, or else piles up at a limit. */
function kindAtSteadyPace(flows: Flows, circle: readonly Flow[]): SurgeOrigin['is'] {
  return circle.some(({ to }) => flows.hasLineAt(to)) ? 'circle' : 'sequence'
}

/** The steps of one workflow count together, and the largest stands for them. */
function mainOf(flows: readonly Flow[]): Flow | undefined {
  const all = rateOfAll(flows)
  if (!hasGrown(all)) return undefined
  const sorted = flows.toSorted((a, b) => growthOf(b.rate) - growthOf(a.rate))
  return Map.groupBy(sorted, ({ from, sender }) => from ?? sender)
    .values()
    .find((alike) => growthOf(rateOfAll(alike)) >= growthOf(all) / 2)?.[0]
}

/** Output = input × the output of each. Returns whether the first factor has grown more. */
function passesOn(input: Change, output: Change): boolean {
  if (!hasGrown(input)) return false
  return input.before === 0 || (input.now / input.before) ** 2 * output.before >= output.now
}
