import { describe, expect, it } from 'vitest'
import { sampled } from '../../../support/sampled.ts'
import { BAD, HARMLESS, ModelRollout, NOT_REJECTED, REJECTED, type Story } from './model-rollout.ts'

const SEEDS = sampled(4)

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

  it.each(['failing new queue', 'failures', 'slowdown', 'no mails'] as const)(
    'calls a release bad whose fault a rolled back release had too, and blames no other: %s',
    async (story) => {
      for (const [seed, secondsAgo] of [15, 25, 40, 55, 1, 3, 5, 7].entries()) {
        const check = await new ModelRollout(seed, story).afterRollback(secondsAgo).check()
        expect(check, `seed ${seed}`).toMatchObject({ state: 'bad', previous: 'r1' })
        expect(JSON.stringify([check.faults, check.other_findings])).not.toMatch(/refused|: r1/)
      }
    },
  )

  it('calls a harmless release good after a rollback', async () => {
    const check = await new ModelRollout(1, 'nothing').afterRollback(20).check()
    expect(check).toMatchObject({ state: 'good', previous: 'r1', other_findings: [] })
  })

  it.each(['shared failures', 'shared slowdown', 'older failures'] as const)(
    'does not blame a release for a dependency that the old replicas have hardly used: %s',
    async (story) => {
      for (const rate of [0.15, 0.5])
        for (let seed = 1; seed <= SEEDS; seed++) {
          const { state, summary } = await new ModelRollout(seed, story, rate).check(300)
          expect(state, `seed ${seed}, rate ${rate}: ${summary}`).not.toBe('bad')
        }
    },
  )

  it('calls a release bad for which alone a dependency fails, and never good', async () => {
    expect(await mistakes('wrong use of a dependency', 'bad')).toEqual([])
    const wrong = await mistakes('wrong use of a dependency', 'bad', 0.15)
    expect(wrong.filter((summary) => !summary.includes('look worse'))).toEqual([])
  })

  it.each(REJECTED)('calls a release bad whose requests are rejected: %s', async (story) => {
    expect(await new ModelRollout(3, story).check()).toMatchObject({ state: 'bad' })
  })

  it.each(NOT_REJECTED)('does not hold answers against a release: %s', async (story) => {
    expect(await new ModelRollout(3, story).check()).toMatchObject({ state: 'good' })
  })

  it('says which dependency rejects whose requests, and with which status', async () => {
    expect((await new ModelRollout(1, '400 for all').check()).summary).toMatch(
      /is bad. In 'checkout', pay.test now answers HTTP 400 for 100 % of the requests, up from /,
    )
  })

  it('calls no release good whose rare requests are all rejected', async () => {
    const wrong = await mistakes('400 for all', 'bad', 0.3)
    expect(wrong.filter((summary) => !summary.includes('look worse'))).toEqual([])
  })

  it('gives no verdict on a release that has had hardly any traffic', async () => {
    expect(await mistakes('nothing', 'too_little_work', 0.02)).toEqual([])
  })

  it('names the previous release of the same service, and none for the first', async () => {
    expect((await new ModelRollout(1, 'nothing').check()).previous).toBe('r1')
    const first = await new ModelRollout(1, 'first release').check()
    expect(first).toMatchObject({ previous: null, summary: expect.stringMatching(/no earlier/) })
    expect(first.not_compared).toEqual([])
  })
})
