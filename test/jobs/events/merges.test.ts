import { it } from 'vitest'
import { checkMerge } from './merges.ts'

it.each([1, 2])(
  'an event that is sent during a merge has each effect once, with seed %i',
  checkMerge,
)
