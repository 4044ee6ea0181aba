import { describe, expect, it } from 'vitest'
import { BAD, HARMLESS, ModelRollout, type Story } from './model-rollout.ts'

const SEEDS = 4

/** Returns the verdicts that differ from the expected one. */
async function mistakes(story: Story, expected: string, rate?: number): Promise<string[]> {
  const found: string[] = []
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { state, summary } = await new ModelRollout(seed, story, rate).check()
    if (state !== expected) found.push(`seed ${seed}: ${summary}`)
  }
  return found
}

describe('the check of a generated rollout', () => {
  it.each(BAD)('calls a release bad: %s', async (story) => {
    expect(await mistakes(story, 'bad')).toEqual([])
  })

  it.each(HARMLESS)('calls a release good: %s', async (story) => {
    expect(await mistakes(story, 'good')).toEqual([])
  })

  it('calls a release bad if work has stopped of which no caller had the greater part', async () => {
    expect(await mistakes('no mails of any caller', 'bad')).toEqual([])
  })

  it.each(['failures', 'failures on top of older ones'] as const)(
    'does not call a release good whose rare work often fails: %s',
    async (story) => {
      const wrong = await mistakes(story, 'bad', 0.15)
      expect(wrong.filter((summary) => !summary.includes('look worse'))).toEqual([])
    },
  )

  it('gives no verdict on a release that has had hardly any traffic', async () => {
    expect(await mistakes('nothing', 'too_little_work', 0.02)).toEqual([])
  })

  it('names the previous release of the same service, and none for the first', async () => {
    expect((await new ModelRollout(1, 'nothing').check()).previous).toBe('r1')
    const first = await new ModelRollout(1, 'first release').check()
    expect(first).toMatchObject({ previous: null, summary: expect.stringMatching(/no earlier/) })
  })
})
