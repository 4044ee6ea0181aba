import { afterAll, describe, expect, it } from 'vitest'
import { heldAfter } from './bounded.ts'
import { openBorder } from './exposed-node.ts'
import { growthProblem } from './linear.ts'
import { SHAPES } from './shapes.ts'
import { WAYS_IN } from './ways-in.ts'

/**
 * The allowance for ids, counters and short excerpts. It is far less than a hundredth of the size
 * of the requests.
 */
const GROWTH_BYTES_MAX = 8 * 1024 * 1024

const border = await openBorder(['--max-old-space-size=256'])
afterAll(() => border.close())

describe('text of any shape is processed in linear time', () => {
  for (const way of WAYS_IN) {
    it(way.name, async () => {
      const problems: (string | undefined)[] = []
      for (const shape of SHAPES)
        for (const seed of [1, 2, 3]) problems.push(await growthProblem(border, way, shape, seed))
      expect(problems.filter((problem) => problem !== undefined)).toEqual([])
    })
  }
})

describe('2,000 long requests that are refused leave nothing in memory', () => {
  for (const way of WAYS_IN.filter(({ isTaken }) => isTaken !== true)) {
    it(way.name, async () => {
      expect(await heldAfter(border, [way], 2000)).toBeLessThan(GROWTH_BYTES_MAX)
    })
  }
})
