import { it } from 'vitest'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { FIRST_SEED, share } from '../../support/sweeps.ts'
import { compareWithModel } from './model/compare.ts'
import { compareJobsWithModel } from './model/compare-jobs.ts'
import { inMemory, inSqlite } from './model/local-subjects.ts'
import { idleSequences } from './model/operations.ts'
import { startPostgres } from './model/postgres-subject.ts'

const TIMEOUT_MS = 3_600_000

const runs = (count: number) => ({ numRuns: share(count), seed: 99 + FIRST_SEED })

it(
  'a queue in memory answers as the reference model does',
  () => compareWithModel(inMemory, runs(10_000)),
  TIMEOUT_MS,
)

it(
  'a queue in SQLite answers as the reference model does',
  () => compareWithModel(inSqlite, runs(500)),
  TIMEOUT_MS,
)

it.runIf(isPostgresNeeded)(
  'a queue in PostgreSQL answers as the reference model does',
  async ({ onTestFinished }) => {
    const { open, stop } = await startPostgres()
    onTestFinished(stop)
    await compareWithModel(open, runs(500))
    await compareWithModel(open, runs(500), idleSequences)
  },
  TIMEOUT_MS,
)

it(
  'jobs in memory behave as the reference model does',
  () => compareJobsWithModel(inMemory, runs(10_000)),
  TIMEOUT_MS,
)

it(
  'jobs in SQLite behave as the reference model does',
  () => compareJobsWithModel(inSqlite, runs(1_000)),
  TIMEOUT_MS,
)

it.runIf(isPostgresNeeded)(
  'jobs in PostgreSQL behave as the reference model does',
  async ({ onTestFinished }) => {
    const { open, stop } = await startPostgres()
    onTestFinished(stop)
    await compareJobsWithModel(open, runs(500))
  },
  TIMEOUT_MS,
)
