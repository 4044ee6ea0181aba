import { expect, it } from 'vitest'
import { drawCase } from './draw-case.ts'
import { play } from './play.ts'
import { scoreOf } from './score.ts'
import { VirtualStage } from './virtual/stage.ts'

it('names a slow function among services that use both calls and HTTP', async () => {
  const played = drawCase({ seed: 2, form: 'mixed', kind: 'slow_function' })
  await using stage = await VirtualStage.open(played)
  expect(scoreOf(played, await play(played, stage))).toMatchObject({
    ...{ hasHarmed: true, isRight: true, isKindNamed: true },
    ...{ falseProblems: [], harmfulAdvice: [] },
  })
}, 300_000)

it('lists a slow way between two clusters and the work that crosses it as one problem', async () => {
  const played = drawCase({ seed: 417, form: 'http', kind: 'slow_link' })
  await using stage = await VirtualStage.open(played)
  const run = await play(played, stage)
  expect(run.looks.at(-1)?.problems).toMatchObject([
    { code: 'cluster_slow', origin: { is: 'link' } },
  ])
  expect(scoreOf(played, run)).toMatchObject({ isRight: true, isKindNamed: true, pages: 1 })
}, 300_000)
