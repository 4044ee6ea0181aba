/** The thresholds reflect the present results, and should rise as the doctor improves. */
import { expect, it } from 'vitest'
import { isPostgresNeeded } from '../../../node/storage/postgres-server.ts'
import { lacksProgram } from '../../../support/installed-programs.ts'
import { drawCase, kindOf } from './draw-case.ts'
import { play } from './play.ts'
import { RealStage } from './real/stage.ts'
import { type Score, scoreOf } from './score.ts'
import { VirtualStage } from './virtual/stage.ts'

const RIGHT_SHARE_MIN = 0.8

it.each([
  ['http', 29],
  ['fabric', 12],
] as const)(
  'names most origins first and alone in the form %s, for %i seeds',
  async (form, seeds) => {
    const scores: Score[] = []
    for (let seed = 1; seed <= seeds; seed++) {
      const played = drawCase({ seed, form, kind: kindOf(seed, form) })
      await using stage = await VirtualStage.open(played)
      scores.push(scoreOf(played, await play(played, stage)))
    }
    const faulty = scores.filter(({ origins }) => origins > 0)
    const right = faulty.filter(({ isRight }) => isRight)
    expect(scores.filter(({ hasHarmed }) => hasHarmed)).toEqual(faulty)
    expect(scores.flatMap(({ falseProblems }) => falseProblems)).toEqual([])
    expect(scores.flatMap(({ harmfulAdvice }) => harmfulAdvice)).toEqual([])
    expect(faulty.filter(({ isListed, origins }) => origins > 1 && !isListed)).toEqual([])
    expect(right.length / faulty.length).toBeGreaterThan(RIGHT_SHARE_MIN)
  },
  3_600_000,
)

// A busy machine causes true problems of its own, so the origin need not be the only one.
it.skipIf(!isPostgresNeeded || lacksProgram('redis-server') || lacksProgram('nginx'))(
  'lists a bad release among watched services on real processes',
  async () => {
    const played = drawCase({ seed: 10, form: 'http', kind: 'bad_release' })
    await using stage = await RealStage.open(played)
    const score = scoreOf(played, await play(played, stage))
    expect(score).toMatchObject({ hasHarmed: true, isListed: true })
  },
)
