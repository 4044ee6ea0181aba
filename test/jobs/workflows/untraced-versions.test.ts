/** Deploys around inner steps end in the same way without an async context, as in a browser. */
import { describe, expect, it, vi } from 'vitest'
import type { RunContext } from '../../../src/index.ts'
import { sampleOf } from '../../support/sampled.ts'
import type { Version } from './deployment.ts'

const builtins = vi.spyOn(process, 'getBuiltinModule').mockReturnValue(undefined)
const { HAS_ASYNC_CONTEXT } = await import('../../../src/core/base/unhandled-rejections.ts')
builtins.mockRestore()
const { deployment } = await import('./deployment.ts')

type Pause = (ms: number) => Promise<void>
type Shape = (run: RunContext, charge: () => Promise<unknown>, pause: Pause) => Promise<unknown>

/** A run takes the new side of a change, and then meets code that has only the given side. */
async function meet(shape: Shape, side: 'old' | 'new') {
  expect(HAS_ASYNC_CONTEXT).toBe(false)
  const { begin, deploy, effects, pause } = await deployment()
  const version =
    (only?: string): Version =>
    async (run, effect) => {
      const name = only ?? (run.patched('v2') ? 'new' : 'old')
      await shape(run, () => effect(name), pause)
      await run.waitFor('go')
    }
  const { go, state } = await begin(version())
  await deploy(version(side))
  await go(30_000)
  return [await state(), effects]
}

const retried = (run: RunContext, work: () => Promise<unknown>) =>
  run.step(
    'outer',
    async ({ attempt }) => {
      await work()
      if (attempt === 1) throw new Error('once')
    },
    { retryDelayMs: 5_000 },
  )
const besideLongStep =
  (shape: Shape): Shape =>
  (run, charge, pause) =>
    Promise.all([run.step('long', () => pause(500)), shape(run, charge, pause)])

const BEGINNINGS: [string, Shape][] = [
  ['at once', (_, charge) => charge()],
  ['after another step', (run, charge) => run.step('first', () => 1).then(charge)],
  ['after a shield', (run, charge) => run.shield((own) => own.step('first', () => 1)).then(charge)],
  ['after a microtask', (_, charge) => Promise.resolve().then(charge)],
]
const AFTER_TIMER: [string, Shape] = ['after a timer', (_, charge, pause) => pause(50).then(charge)]

describe.each(sampleOf([...BEGINNINGS, AFTER_TIMER]))(
  'an inner step that begins %s',
  (_, begin) => {
    const inEnded: Shape = (run, ...rest) => run.step('outer', () => begin(run, ...rest))
    const inRetried: Shape = (run, ...rest) => retried(run, () => begin(run, ...rest))

    it('lets its run go on once the call of patched has been removed', async () => {
      for (const shape of [inEnded, inRetried, besideLongStep(inEnded), besideLongStep(inRetried)])
        expect(await meet(shape, 'new')).toEqual(['completed', ['new']])
    })

    it('makes its run wait out a rollback', async () => {
      expect(await meet(inRetried, 'old')).toEqual(['suspended', ['new']])
    })
  },
)

describe.each(sampleOf(BEGINNINGS))('a step that begins %s beside a running step', (_, begin) => {
  it('makes its run wait out a rollback', async () => {
    const shape: Shape = (run, ...rest) =>
      run.step('before', () => 1).then(() => besideLongStep(begin)(run, ...rest))
    expect(await meet(shape, 'old')).toEqual(['suspended', ['new']])
  })
})
