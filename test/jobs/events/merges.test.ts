import { it } from 'vitest'
import { sampleOf } from '../../support/sampled.ts'
import { checkMerge } from './merges.ts'

it.each(sampleOf([1, 2]))(
  'an event that is sent during a merge has each effect once, with seed %i',
  checkMerge,
)
