import { globSync } from 'node:fs'
import { runInNewContext } from 'node:vm'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { LikelyTests } from '../../scripts/mutation/likely-tests.ts'
import { applyMutant, type Mutant, markMutants, mutantsOf } from '../../scripts/mutation/mutants.ts'
import { type Trial, verdictOf } from '../../scripts/mutation/verdict.ts'
import { startCommand } from '../support/run-mpreg.ts'

const mutate = (...args: string[]) =>
  startCommand(process.execPath, ['scripts/mutation.ts', ...args], { cwd: root }).finished

it('changes conditions, operators, numbers and statements, but no types', () => {
  const source = 'type N = 1\nif (a < 2) await f()'
  expect(mutantsOf('a.ts', source).map((one) => applyMutant(source, one).split('\n')[1])).toEqual([
    'if (false) await f()',
    'if (((a) <= (2))) await f()',
    'if (a < 20) await f()',
    'if (a < 2) {}',
    'if (a < 2) f()',
  ])
})

it('marks the code of every mutant without changing what the code does', () => {
  const source = `const sizes = { 1: 2 }
let total = 0
total += sizes[1] * 3 - 1
;[total] = [total > 4 ? total + 1 : 7 * 8]
if (total < 0) total = 9
total`
  const mutants = mutantsOf('a.ts', source)
  const reached = new Set<Mutant | undefined>()
  const reachMutant = (number: number) => {
    reached.add(mutants[number])
    return (value: unknown) => value
  }
  const marked = markMutants(source, new Map(mutants.map((mutant, number) => [mutant, number])))
  expect(runInNewContext(marked, { reachMutant })).toBe(runInNewContext(source))
  const unreached = mutants.filter((mutant) => !reached.has(mutant))
  expect(unreached.map(({ original }) => original)).toEqual(['7 * 8', '7', '8', 'total = 9', '9'])
})

it.for([
  ['src/jobs/workflows', 'test/jobs/workflows/'],
  ['src/cluster/users', 'test/cluster/users/'],
  ['src/integrations/react', 'test/integrations/react/'],
  ['src/integrations/nestjs', 'test/node/web/nestjs'],
  ['src/jobs/storage/postgres', 'test/node/storage/postgres'],
] as const)('tries the tests of %s first, although they are elsewhere', ([module, tests]) => {
  const files = globSync(`${module}/**/*.ts`, { cwd: root, exclude: ['**/*.test.ts'] })
  const first = new LikelyTests().ranked(files).slice(0, 8)
  expect(first.filter((test) => test.startsWith(tests)).length).toBeGreaterThanOrEqual(2)
})

it('counts a time-out as noticed only if the tests are quick without the fault', async () => {
  const slowdowns = fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 4, maxLength: 4 })
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 200 }), slowdowns, async (usual, loads) => {
      const machine =
        (isHanging: boolean, load: number[]): Trial =>
        async (sources, limit) => {
          const hangs = isHanging && sources === 'mutated'
          const seconds = hangs ? Number.POSITIVE_INFINITY : usual * (load.shift() ?? 1)
          const verdict = seconds > limit ? 'timed out' : 'passed'
          return { verdict, seconds: Math.min(seconds, limit), output: '' }
        }
      const rising = loads.toSorted((a, b) => a - b)
      expect(await verdictOf(machine(false, rising), usual)).toMatch(/SURVIVED|UNDECIDED/)
      expect(await verdictOf(machine(true, []), usual)).toBe('hangs')
    }),
  )
})

it('finds the tests of a file, and tells the faults that they notice from the others', async () => {
  const sample = ['src/core/platform/program-name.ts', '--count', '2']
  const own = await mutate(...sample)
  expect(own.stdout).toContain('src/core/platform/program-name.test.ts reaches 2 of 2')
  expect(own.stdout).toContain('2 of 2 noticed, 0 of them by a confirmed hang')
  const unrelated = await mutate(...sample, '--tests', 'src/core/base/random.test.ts')
  expect(unrelated.stdout).toMatch(
    /Not reached.*:\nsrc\/core\/platform\/program-name\.ts:\d+: .+ => /,
  )
  expect(unrelated.stdout).toContain('0 of 2 noticed')
})

it('rejects a path that does not exist', async () => {
  expect(await mutate('src/nothing')).toMatchObject({
    code: 2,
    stderr: 'test:mutation: src/nothing does not exist\n',
  })
})
