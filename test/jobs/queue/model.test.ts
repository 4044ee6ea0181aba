/** Compares a few generated histories with the model. model.system.test.ts compares more. */
import { it } from 'vitest'
import { compareWithModel } from './model/compare.ts'
import { compareJobsWithModel } from './model/compare-jobs.ts'
import { inMemory, inSqlite } from './model/local-subjects.ts'

it(
  'a queue in memory answers as the reference model does',
  () => compareWithModel(inMemory, { numRuns: 60, seed: 1 }),
  120_000,
)

it(
  'a queue in SQLite answers as the reference model does',
  () => compareWithModel(inSqlite, { numRuns: 8, seed: 2 }),
  120_000,
)

it(
  'jobs in memory behave as the reference model does',
  () => compareJobsWithModel(inMemory, { numRuns: 60, seed: 1 }),
  600_000,
)

it(
  'jobs in SQLite behave as the reference model does',
  () => compareJobsWithModel(inSqlite, { numRuns: 6, seed: 2 }),
  600_000,
)
