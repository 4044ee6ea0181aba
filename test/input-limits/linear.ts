/** Whether the time a node spends on a text grows with its length, and no faster. */
import { createSeededRandom } from '../../src/base/index.ts'
import type { Border } from './exposed-node.ts'
import type { Shape } from './shapes.ts'
import type { WayIn } from './ways-in.ts'

const SHORT = 100_000
const LONG = 800_000
const SHORT_TIMES = 3
const LONG_TIMES = 5
/**
 * For eight times the text: a little more than eight times the processor time, and room for a
 * garbage collection.
 */
const FACTOR_MAX = 12
const SLACK_MS = 20

/**
 * Undefined, or what grows too fast. Other work on the machine can slow the longer text more than
 * the shorter, so only what does so twice in a row counts. Nothing gets by: a cost that grows with
 * the square is 64 times as high for eight times the text, far beyond the limit, each time.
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
  // Most are done within the slack; then there is no need to know what the short one costs.
  const first = await costMs(border, way, long)
  if (first <= SLACK_MS) return undefined
  const short = jsonOf(SHORT)
  // Whatever else the node does adds to a cost, so the least one is the nearest to that of the
  // text.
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

/** Processor time the node spends; a neighbour's call is answered meanwhile. */
async function costMs(border: Border, way: WayIn, json: string): Promise<number> {
  const before = await border.cpuMs()
  const [sum] = await Promise.all([border.neighbour.call('add', 1, 2), way.send(border, json)])
  if (sum !== 3) throw new Error(`a neighbour was answered ${sum}`)
  return (await border.cpuMs()) - before
}
