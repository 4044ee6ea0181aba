import { expect, it } from 'vitest'
import { compareAnswers, ENDINGS } from './whole-answers.ts'

it.each([1_000, 1_050, 1_100, 1_150, 1_200, 1_250])(
  'agrees with the SDK alone on the 50 generated answers from seed %i',
  async (first) => {
    const covered = await compareAnswers(Array.from({ length: 50 }, (_, at) => first + at))
    expect([...covered]).toEqual(expect.arrayContaining(Object.keys(ENDINGS)))
  },
)
