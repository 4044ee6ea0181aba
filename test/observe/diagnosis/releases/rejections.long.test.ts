import { describe, expect, it } from 'vitest'
import { ModelRollout, NOT_REJECTED, REJECTED } from './model-rollout.ts'

describe.each([1, 2, 4, 5, 6, 7])('the check of a generated rollout with seed %i', (seed) => {
  it.each([...REJECTED, ...NOT_REJECTED])('judges the answers rightly: %s', async (story) => {
    const state = REJECTED.some((one) => one === story) ? 'bad' : 'good'
    expect(await new ModelRollout(seed, story).check()).toMatchObject({ state })
  })
})
