/** Every profile on the installed PostgreSQL, and on the oldest and the newest supported one. */

import { describe, it } from 'vitest'
import { CASE_SIZE } from '../../jobs/workflows/generated/explore.ts'
import { FIRST_SEED, share } from '../../support/sweeps.ts'
import { isPgBouncerNeeded } from './pgbouncer.ts'
import { PROFILES } from './postgres-profiles.ts'
import { installPostgres } from './postgres-versions.ts'
import { checkProfile } from './profile-checks.ts'

let nextSeed = 99 + FIRST_SEED

function checkAll(programs?: string): void {
  describe.each(PROFILES)('as on $name', (profile) => {
    const workflows = [share(2), CASE_SIZE] as const
    const counts = { queues: share(40), jobs: share(40), locks: share(10), workflows }
    checkProfile({ seed: nextSeed, ...counts }, profile, programs)
    nextSeed += workflows[0]
  })
}

describe.runIf(isPgBouncerNeeded)('the installed PostgreSQL', () => checkAll())

if (isPgBouncerNeeded)
  describe.each([13, 18])('PostgreSQL %i', (major) => {
    const found = installPostgres(major)
    if ('programs' in found) return checkAll(found.programs)
    console.warn(`Tests are skipped, because ${found.problem}`)
    it.skip('answers as the models do')
  })
