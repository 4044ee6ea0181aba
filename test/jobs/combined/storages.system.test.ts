import { it } from 'vitest'
import { sampleOf } from '../../support/sampled.ts'
import { checkGroup } from './check.ts'
import { REAL_SET_UPS } from './set-ups.ts'

it.each(sampleOf(REAL_SET_UPS))('features that meet keep the four rules on %s', (_, setUp) =>
  checkGroup(setUp, 1),
)
