import { expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { applyMutant, mutantsOf } from '../../scripts/mutation/mutants.ts'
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

it('tells the faults that tests notice from those that survive', async () => {
  const sample = ['src/platform/program-name.ts', '--count', '2']
  const own = await mutate(...sample)
  expect(own.stdout).toContain('2 of 2 noticed, 0 of them by the time limit')
  const unrelated = await mutate(...sample, '--tests', 'src/base/random.test.ts')
  expect(unrelated.stdout).toMatch(/Survivors:\nsrc\/platform\/program-name\.ts:\d+: .+ => /)
  expect(unrelated.stdout).toContain('0 of 2 noticed')
})

it('rejects a path that does not exist', async () => {
  expect(await mutate('src/nothing')).toMatchObject({
    code: 2,
    stderr: 'test:mutation: src/nothing does not exist\n',
  })
})
