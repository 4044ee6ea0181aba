/**
 * Budgets of statements for the calls of `work` that find nothing to do. Everything counts, from
 * the login to the record of the call. A call on a very busy machine starts its background work, so
 * each case takes the lowest count of several tries.
 */
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect, type DatabaseWorkerOptions } from '../../../src/postgres.ts'
import { useDatabase } from '../../jobs/database-client/database.ts'
import { CountingProxy } from '../../support/counting-proxy.ts'
import { isPgBouncerNeeded, startPgBouncer } from '../storage/pgbouncer.ts'
import { isPostgresNeeded } from '../storage/postgres-server.ts'

const BUDGETS = { idle: 9, withDetectors: 14 }
/** Behind a pooler, each statement after the check of the schema has a `BEGIN` and a `COMMIT`. */
const POOLED = { idle: 21, withDetectors: 36 }
const TRIES = 5
const SCHEDULED = { forMs: 50_000, scheduled: true }

describe.runIf(isPostgresNeeded)('the statements of an idle call', { timeout: 120_000 }, () => {
  const database = useDatabase()

  async function setUp(
    options: DatabaseWorkerOptions,
    { hasTriggers = false, isPooled = false, workflows = 10 },
  ) {
    const direct = await database.another()
    const pooler = isPooled ? await startPgBouncer(direct) : undefined
    onTestFinished(() => pooler?.[Symbol.asyncDispose]())
    const proxy = await CountingProxy.start(pooler?.url ?? direct)
    onTestFinished(() => proxy[Symbol.asyncDispose]())
    async function newWorker() {
      const worker = await connect({ ...options, databaseUrl: proxy.url })
      onTestFinished(() => worker.close())
      for (let at = 0; at < workflows; at++)
        worker.workflow(`flow-${at}`, () => at, hasTriggers ? { on: `event-${at}` } : {})
      return worker
    }
    async function expectWithin(budget: number, call: () => Promise<unknown>): Promise<void> {
      for (let tries = 0; tries < TRIES; tries++) {
        proxy.reset()
        expect(await call()).toEqual({ nextDueAt: null })
        if (proxy.statements <= budget) break
      }
      const sent = proxy.texts.map((text) => text.replace(/\s+/g, ' ').slice(0, 100)).join('\n')
      expect(proxy.statements, sent).toBeLessThanOrEqual(budget)
      expect(proxy.connections).toBe(1)
    }
    const worker = await newWorker()
    await worker.work(SCHEDULED)
    return { expectWithin, newWorker, worker }
  }

  const cases = [10, 100].flatMap((workflows) =>
    [false, true].map((hasTriggers) => ({ hasTriggers, workflows })),
  )

  it.each(cases)(
    'stay within their budget, warm or cold ($workflows workflows, triggers $hasTriggers)',
    async (workflows) => {
      const { expectWithin, newWorker, worker } = await setUp({}, workflows)
      await expectWithin(BUDGETS.idle, () => worker.work(SCHEDULED))
      await expectWithin(BUDGETS.idle, () => worker.work({ forMs: 50_000 }))
      await expectWithin(BUDGETS.idle, async () => (await newWorker()).work(SCHEDULED))
    },
  )

  it.runIf(isPgBouncerNeeded).each([false, true])(
    'stay within their budget behind PgBouncer (triggers %s)',
    async (hasTriggers) => {
      const { expectWithin, worker } = await setUp({}, { hasTriggers, isPooled: true })
      await expectWithin(POOLED.idle, () => worker.work(SCHEDULED))
    },
  )

  it.runIf(isPgBouncerNeeded)(
    'stay within their budget behind PgBouncer with a round of the detectors',
    async () => {
      const { expectWithin, worker } = await setUp({ alerting: {} }, { isPooled: true })
      await expectWithin(POOLED.withDetectors, () => worker.work(SCHEDULED))
    },
  )

  it.each([10, 100])(
    'stay within their budget with a round of the detectors and %i workflows',
    async (workflows) => {
      const { expectWithin, newWorker, worker } = await setUp({ alerting: {} }, { workflows })
      await expectWithin(BUDGETS.withDetectors, () => worker.work(SCHEDULED))
      await expectWithin(BUDGETS.withDetectors, async () => (await newWorker()).work(SCHEDULED))
    },
  )
})
