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
