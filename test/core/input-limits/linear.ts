/** Checks that the time a node spends on a text grows at most linearly with its length. */
import { createSeededRandom } from '../../../src/core/base/index.ts'
import type { Border } from './exposed-node.ts'
import type { Shape } from './shapes.ts'
import type { WayIn } from './ways-in.ts'

const SHORT = 100_000
const LONG = 800_000
const SHORT_TIMES = 3
const LONG_TIMES = 5
/**
 * A text that is eight times as long may take a little more than eight times the processor time.
 * The slack allows for a garbage collection.
 */
const FACTOR_MAX = 12
const SLACK_MS = 20

/**
 * Returns a description of the problem if the cost grows too fast, and otherwise undefined.
 *
 * Other load on the machine can slow down the longer text more than the shorter one, so only a
 * result that occurs twice in a row counts. This hides no real problem: a quadratic cost is 64
 * times as high for eight times the text, which is far beyond the limit on every attempt.
 */
export async function growthProblem(
  border: Border,
  way: WayIn,
  shape: Shape,
  seed: number,
): Promise<string | undefined> {
  return (await growthSeen(border, way, shape, seed)) && growthSeen(border, way, shape, seed)
}

async function growthSeen(
  border: Border,
  way: WayIn,
  shape: Shape,
  seed: number,
): Promise<string | undefined> {
  const jsonOf = (length: number): string =>
    shape.json(
      createSeededRandom(seed, () => 0),
      length,
    )
  const long = jsonOf(LONG)
  // Most long texts are processed within the slack, in which case the short text does not need to
  // be measured.
  const first = await costMs(border, way, long)
  if (first <= SLACK_MS) return undefined
  const short = jsonOf(SHORT)
  // Any other work of the node adds to a measurement, so the minimum is closest to the cost of the
  // text itself.
  let shortMs = Number.POSITIVE_INFINITY
  for (let times = 0; times < SHORT_TIMES; times++)
    shortMs = Math.min(shortMs, await costMs(border, way, short))
  const maxMs = FACTOR_MAX * shortMs + SLACK_MS
  let longMs = first
  for (let times = 1; longMs > maxMs; times++) {
    if (times === LONG_TIMES)
      return `${way.name}, ${shape.name}: ${shortMs.toFixed(1)} ms for ${short.length} characters, ${longMs.toFixed(1)} ms for ${long.length}`
    longMs = Math.min(longMs, await costMs(border, way, long))
  }
  return undefined
}

/**
 * Returns the processor time that the node spends on a text, and checks that it answers another
 * client's call in the meantime.
 */
async function costMs(border: Border, way: WayIn, json: string): Promise<number> {
  const before = await border.cpuMs()
  const [sum] = await Promise.all([border.neighbour.call('add', 1, 2), way.send(border, json)])
  if (sum !== 3) throw new Error(`a neighbour was answered ${sum}`)
  return (await border.cpuMs()) - before
}
