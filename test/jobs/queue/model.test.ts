/** Compares a few generated histories with the model. model.system.test.ts compares more. */
import { it } from 'vitest'
import { sampled } from '../../support/sampled.ts'
import { FIRST_SEED } from '../../support/sweeps.ts'
import { compareWithModel } from './model/compare.ts'
import { compareJobsWithModel } from './model/compare-jobs.ts'
import { inMemory, inSqlite } from './model/local-subjects.ts'

it(
  'a queue in memory answers as the reference model does',
  () => compareWithModel(inMemory, { numRuns: sampled(60), seed: FIRST_SEED + 1 }),
  120_000,
)

it(
  'a queue in SQLite answers as the reference model does',
  () => compareWithModel(inSqlite, { numRuns: sampled(8), seed: FIRST_SEED + 2 }),
  120_000,
)

it(
  'jobs in memory behave as the reference model does',
  () => compareJobsWithModel(inMemory, { numRuns: sampled(60), seed: FIRST_SEED + 1 }),
  600_000,
)

it(
  'jobs in SQLite behave as the reference model does',
  () => compareJobsWithModel(inSqlite, { numRuns: sampled(6), seed: FIRST_SEED + 2 }),
  600_000,
)
