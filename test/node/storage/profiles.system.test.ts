/** A small sample on each profile. profiles.long.test.ts runs more, also on other versions. */
import { describe } from 'vitest'
import { sampleOf } from '../../support/sampled.ts'
import { FIRST_SEED } from '../../support/sweeps.ts'
import { isPgBouncerNeeded } from './pgbouncer.ts'
import { PROFILES } from './postgres-profiles.ts'
import { checkProfile } from './profile-checks.ts'

describe.runIf(isPgBouncerNeeded).each(sampleOf(PROFILES))('on $name', (profile) => {
  const seed = FIRST_SEED + PROFILES.indexOf(profile)
  checkProfile({ seed, queues: 3, jobs: 3, locks: 1, workflows: [1, 4] }, profile)
})
