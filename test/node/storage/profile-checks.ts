/** The comparisons with the models, as tests for one rented database. */
import { afterAll, beforeAll, it } from 'vitest'
import { compareWithRaft } from '../../cluster/replicas/compare-with-raft.ts'
import { compareWithModel } from '../../jobs/queue/model/compare.ts'
import { compareJobsWithModel } from '../../jobs/queue/model/compare-jobs.ts'
import { openPostgres } from '../../jobs/queue/model/postgres-subject.ts'
import { checkSeed } from '../../jobs/workflows/generated/explore.ts'
import { inPostgres } from '../../jobs/workflows/generated/worlds.ts'
import { type RentedPostgres, rentPostgres } from './rented-postgres.ts'

/** How many sequences each comparison tries. */
export interface Sample {
  readonly seed: number
  readonly queues: number
  readonly jobs: number
  readonly locks: number
  /** The number of cases, and of workflow programs in each. */
  readonly workflows: readonly [cases: number, programs: number]
}

/** Declares the tests in the current suite. */
export function checkProfile(sample: Sample, ...rental: Parameters<typeof rentPostgres>): void {
  const { seed } = sample
  let database: RentedPostgres
  beforeAll(async () => {
    database = await rentPostgres(...rental)
  })
  afterAll(() => database?.[Symbol.asyncDispose]())

  it('queues answer as the reference model does', async () => {
    await using queues = await openPostgres(database)
    await compareWithModel(queues.open, { numRuns: sample.queues, seed })
  })

  it('jobs behave as the reference model does', async () => {
    await using queues = await openPostgres(database)
    await compareJobsWithModel(queues.open, { numRuns: sample.jobs, seed })
  })

  it('locks and values are those of the state machine of Raft', () =>
    compareWithRaft(database.url, { numRuns: sample.locks, seed }))

  it('generated workflows end as the interpreter does', async () => {
    const [cases, programs] = sample.workflows
    for (let at = 0; at < cases; at++)
      await checkSeed(inPostgres(database.url), seed + at, programs)
  })
}
