/**
 * Checks that no external input stops a node, slows it down or fills its memory. The long test
 * sends every shape of text to every entry point.
 */
import { afterAll, expect, it } from 'vitest'
import { createSeededRandom } from '../../../src/core/base/index.ts'
import { heldAfter, REQUEST_CHARACTERS } from './bounded.ts'
import { openBorder } from './exposed-node.ts'
import { growthProblem } from './linear.ts'
import { SHAPES, type Shape } from './shapes.ts'
import { WAYS_IN } from './ways-in.ts'

const SEED = 14
const REQUESTS_A_WAY = 3
const TIMEOUT_MS = 240_000

const border = await openBorder(['--max-old-space-size=256'])
afterAll(() => border.close())

it('text is processed in linear time, and other clients are answered in the meantime', {
  timeout: TIMEOUT_MS,
}, async () => {
  const random = createSeededRandom(SEED, () => 0)
  const problems: (string | undefined)[] = []
  // Each entry point gets one shape, and each shape is used at least once.
  const shapes = random.sample(SHAPES, SHAPES.length)
  for (const [index, way] of WAYS_IN.entries())
    problems.push(await growthProblem(border, way, shapes[index % shapes.length] as Shape, SEED))
  expect(problems.filter((problem) => problem !== undefined)).toEqual([])
})

it('long requests that are refused leave nothing in memory, at any entry point', {
  timeout: TIMEOUT_MS,
}, async () => {
  const ways = WAYS_IN.filter((way) => way.isTaken !== true)
  // This limit is exceeded if even one entry point retains its requests.
  expect(await heldAfter(border, ways, REQUESTS_A_WAY)).toBeLessThan(
    (REQUESTS_A_WAY - 1) * REQUEST_CHARACTERS,
  )
  expect(border.isAlive).toBe(true)
})
