import { beforeAll, describe, expect, it } from 'vitest'
import { lintEverywhere } from './linted.ts'

/** One statement per line, so that a line number identifies the statement. */
const forgotten = [
  'fc.assert(fc.property(fc.nat(), async () => {}))',
  'fc.assert(fc.property(fc.nat(), () => {}), { numRuns: 1 })',
  'expect(work()).rejects.toThrow()',
  'expect(work()).resolves.toBe(1)',
  'expect.poll(() => 1).resolves.toBe(1)',
]
const harmless = [
  'await fc.assert(fc.property(fc.nat(), async () => {}))',
  'await expect(work()).rejects.toThrow()',
  'export const later = expect(work()).resolves.toBe(1)',
  'expect(1).toBe(1)',
]
const head = [
  "import * as fc from 'fast-check'",
  "import { expect } from 'vitest'",
  'const work = async () => 1',
]

describe('an assertion that returns a promise', () => {
  let reported: Map<string, number[]>

  beforeAll(() => {
    const code = `${[...forgotten, ...head, ...harmless].join('\n')}\n`
    reported = lintEverywhere(code, [
      'src/core/rpc/one.test.ts',
      'test/fabric/one.test.ts',
      'src/core/rpc/one.ts',
    ])
  })

  it.each(['src/core/rpc/one.test.ts', 'test/fabric/one.test.ts'])(
    'must be awaited in %s',
    (file) => {
      expect(reported.get(file)).toEqual(forgotten.map((_, index) => index + 1))
    },
  )

  it('is checked only in tests', () => expect(reported.get('src/core/rpc/one.ts')).toBeUndefined())
})
