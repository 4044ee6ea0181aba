import { expect, it } from 'vitest'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { compareWithModel } from './model/compare.ts'
import { compareJobsWithModel } from './model/compare-jobs.ts'
import { inMemory, inSqlite } from './model/local-subjects.ts'
import { idleSequences } from './model/operations.ts'
import { delivered, startPostgres } from './model/postgres-subject.ts'

it(
  'a queue in memory answers as the reference model does',
  () => compareWithModel(inMemory, { numRuns: 400, seed: 1 }),
  120_000,
)

it(
  'a queue in SQLite answers as the reference model does',
  () => compareWithModel(inSqlite, { numRuns: 80, seed: 2 }),
  120_000,
)

it(
  'jobs in memory behave as the reference model does',
  () => compareJobsWithModel(inMemory, { numRuns: 400, seed: 1 }),
  600_000,
)

it(
  'jobs in SQLite behave as the reference model does',
  () => compareJobsWithModel(inSqlite, { numRuns: 50, seed: 2 }),
  600_000,
)

it.runIf(isPostgresNeeded)(
  'a queue in PostgreSQL answers as the reference model does',
  async ({ onTestFinished }) => {
    const { open, stop } = await startPostgres()
    onTestFinished(stop)
    await compareWithModel(open, { numRuns: 100, seed: 3 })
    await compareWithModel(open, { numRuns: 100, seed: 4 }, idleSequences)
    expect(delivered.onInsert).toBeGreaterThan(300)
  },
  300_000,
)

it.runIf(isPostgresNeeded)(
  'jobs in PostgreSQL behave as the reference model does',
  async ({ onTestFinished }) => {
    const { open, stop } = await startPostgres()
    onTestFinished(stop)
    await compareJobsWithModel(open, { numRuns: 40, seed: 3 })
  },
  300_000,
)
