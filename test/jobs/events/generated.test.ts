import { it } from 'vitest'
import { sampleOf } from '../../support/sampled.ts'
import { checkSimulated } from './worlds.ts'

it.each(sampleOf([1, 2, 3, 4]))(
  'events agree with the model in the simulator with seed %i',
  checkSimulated,
)
