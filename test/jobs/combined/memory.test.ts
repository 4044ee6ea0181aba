import { it } from 'vitest'
import { sampleOf } from '../../support/sampled.ts'
import { checkGroup } from './check.ts'
import { inMemory } from './set-ups.ts'

it.each(sampleOf([1, 2, 5, 6]))(
  'features that meet keep the four rules in memory in group %i',
  (group) => checkGroup(inMemory, group),
)
