/**
 * Walks over the flows of the history, from a surge to the senders of its added arrivals. These may
 * be new, and so have no finding. The walk ends at a source, or where it would close a circle.
 */
import { callingWork } from '../../../../core/base/index.ts'
import { type Change, growthOf } from '../../accounts/time.ts'
import { pathFrom, type Step, walk } from '../walk.ts'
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

type Sending = Step & { readonly flow: Flow }

/** Returns undefined if the work gets no more than before, or if no sender has half of the rise. */
export async function followSurge(
  flows: Flows,
  work: string,
  look: { readonly history: CountHistory; readonly isEscalating: boolean },
  /** The flows with which recursion re-enters itself. */
  recursive: readonly Flow[] = [],
): Promise<SurgeOrigin | undefined> {
  const start = { from: work }
  const causeOf = walk<Pick<Flow, 'from'>, Sending>([start], {
    stepsFrom: ({ from = '' }) =>
      sendersOf(flows.into(from).filter((one) => !recursive.includes(one))),
    endsOf: ({ flow }) => [flow],
  })
  const path = pathFrom(start, causeOf).slice(1).reverse() as Flow[]
  const [first] = path
  if (first === undefined) return undefined
  if (first.from === undefined && callingWork(first.to).kind === 'route') {
    const echo = await echoTo(flows, first.to, look.history)
    if (echo !== undefined) return { is: 'echo', ...echo }
  }
  const circle = path.slice(0, path.findIndex(({ to }) => to === first.from) + 1)
  if (circle.length === 0) {
    // A sender that runs as often as before, but sends more each time, is itself the source.
    const source = path.findLastIndex(
      ({ from, rate }) => from !== undefined && !passesOn(flows.arrivalsAt(from), rate),
    )
    return { is: 'source', path: path.slice(Math.max(0, source)) }
  }
  // Recursion and paging are circles too. They only pass a surge on, if their input has it.
  const arrivals = circle.flatMap(({ to }) => flows.into(to))
  const inputs = arrivals.filter(({ from }) => circle.every(({ to }) => to !== from))
  if (!passesOn(rateOfAll(inputs), rateOfAll(arrivals)))
    return { is: look.isEscalating ? 'circle' : kindAtSteadyPace(flows, circle), path: circle }
  const entry = sendersOf(inputs)[0]?.flow.to
  return followSurge(flows, work, look, [...recursive, ...circle.filter(({ to }) => to === entry)])
}

/** Work that never leaves a circle either raises its traffic, or else piles up at a limit. */
function kindAtSteadyPace(flows: Flows, circle: readonly Flow[]): SurgeOrigin['is'] {
  return circle.some(({ to }) => flows.hasLineAt(to)) ? 'circle' : 'sequence'
}

/**
 * Divides a rise among its senders, the largest first. The steps of one workflow count together,
 * and the largest stands for them.
 */
function sendersOf(flows: readonly Flow[]): Sending[] {
  const all = rateOfAll(flows)
  if (!hasGrown(all)) return []
  const sorted = flows.toSorted((a, b) => growthOf(b.rate) - growthOf(a.rate))
  return [...Map.groupBy(sorted, ({ from, sender }) => from ?? sender).values()].map((alike) => ({
    flow: alike[0] as Flow,
    share: growthOf(rateOfAll(alike)) / growthOf(all),
  }))
}

/** Output = input × the output of each. Returns whether the first factor has grown more. */
function passesOn(input: Change, output: Change): boolean {
  if (!hasGrown(input)) return false
  return input.before === 0 || (input.now / input.before) ** 2 * output.before >= output.now
}
