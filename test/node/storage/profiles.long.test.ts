/**
 * Every profile on the installed PostgreSQL, and on the oldest and the newest supported version.
 * `MODEL_SEED` chooses other sequences, and `MODEL_SCALE` multiplies their number.
 */
import { describe, it } from 'vitest'
import { CASE_SIZE } from '../../jobs/workflows/generated/explore.ts'
import { isPgBouncerNeeded } from './pgbouncer.ts'
import { PROFILES } from './postgres-profiles.ts'
import { installPostgres } from './postgres-versions.ts'
import { checkProfile } from './profile-checks.ts'

const scaled = (count: number) => Math.ceil(count * Number(process.env.MODEL_SCALE ?? 1))
let nextSeed = Number(process.env.MODEL_SEED ?? 100)

function checkAll(programs?: string): void {
  describe.each(PROFILES)('as on $name', (profile) => {
    const workflows = [scaled(2), CASE_SIZE] as const
    const counts = { queues: scaled(40), jobs: scaled(40), locks: scaled(10), workflows }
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
