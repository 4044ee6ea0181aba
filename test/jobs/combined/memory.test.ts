import { it } from 'vitest'
import { checkGroup } from './check.ts'
import { inMemory } from './set-ups.ts'

it.each([1, 2, 5, 6])('features that meet keep the four rules in memory in group %i', (group) =>
  checkGroup(inMemory, group),
)
