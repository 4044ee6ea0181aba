/**
 * Budgets of statements, as PostgreSQL's server counts them. A poll or a busy machine can only add
 * statements, so each case takes the lowest count of several tries.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createNode, type RunContext } from '../../../src/index.ts'
import { connect } from '../../../src/postgres.ts'
import { useDatabase } from '../../jobs/database-client/database.ts'
import { CountingProxy } from '../../support/counting-proxy.ts'
import { isPostgresNeeded } from './postgres-server.ts'

const BUDGETS = { idleCall: 44, coldCall: 44, oneStep: 6, fiveSteps: 10 }
const CALL = { forMs: 50_000, scheduled: true }
const TRIES = 8
/** A call that a busy machine has prolonged makes further polls, each with at most all upkeep. */
const POLL = { everyMs: 500, statementsMax: 6 }

async function steps(run: RunContext, count: number): Promise<void> {
  for (let done = 0; done < count; done++) await run.step(`step-${done}`, () => done)
}

const namesOf = (length: number) => Array.from({ length }, (_, at) => `flow-${at}`)

async function expectWithin(budget: number, measure: () => Promise<number>): Promise<void> {
  let lowest = Number.POSITIVE_INFINITY
  for (let tries = 0; tries < TRIES && lowest > budget; tries++)
    lowest = Math.min(lowest, await measure())
  expect(lowest).toBeGreaterThan(0)
  expect(lowest).toBeLessThanOrEqual(budget)
}

describe.runIf(isPostgresNeeded)('the statements', { timeout: 240_000 }, () => {
  const database = useDatabase()

  async function startProxy() {
    const proxy = await CountingProxy.start(await database.another())
    onTestFinished(() => proxy[Symbol.asyncDispose]())
    async function statementsOf(work: () => Promise<unknown>): Promise<number> {
      proxy.reset()
      await work()
      return proxy.statements
    }
    async function statementsOfCall(call: () => Promise<unknown>): Promise<number> {
      const beganMs = performance.now()
      const count = await statementsOf(call)
      const polls = Math.floor((performance.now() - beganMs) / POLL.everyMs)
      return Math.max(Math.min(count, 1), count - polls * POLL.statementsMax)
    }
    return { databaseUrl: proxy.url, statementsOf, statementsOfCall }
  }

  async function startNode(databaseUrl: string, workflows: number) {
    const ports = { host: '127.0.0.1', port: 0, monitoringPort: 0 }
    const node = await createNode({ ...ports, databaseUrl, defaults: '0.8', logLevel: 'ERROR' })
    onTestFinished(() => node.stop())
    await node.start()
    await Promise.all(namesOf(workflows).map((name) => node.workflow(name, steps).ready))
    return node
  }

  async function newWorker(databaseUrl: string, workflows: number) {
    const worker = await connect({ databaseUrl, defaults: '0.8' })
    onTestFinished(() => worker.close())
    for (const name of namesOf(workflows)) worker.workflow(name, steps)
    return worker
  }

  it.each([10, 100])(
    'of an idle call stay within their budget with %i workflows',
    async (count) => {
      const { databaseUrl, statementsOfCall } = await startProxy()
      const worker = await newWorker(databaseUrl, count)
      await worker.work(CALL)
      await expectWithin(BUDGETS.idleCall, () => statementsOfCall(() => worker.work(CALL)))
    },
  )

  it("of an instance's first call stay within their budget", async () => {
    const { databaseUrl, statementsOfCall } = await startProxy()
    const firstCall = async () => (await newWorker(databaseUrl, 10)).work(CALL)
    await firstCall()
    await expectWithin(BUDGETS.coldCall, () => statementsOfCall(firstCall))
  })

  it.each([
    [1, BUDGETS.oneStep],
    [5, BUDGETS.fiveSteps],
  ])('of a run with %i steps stay within their budget', async (count, budget) => {
    const { databaseUrl, statementsOf } = await startProxy()
    const node = await startNode(databaseUrl, 10)
    const run = async () => (await node.workflows.start('flow-0', count)).result()
    await expectWithin(budget, () => sleep(130).then(() => statementsOf(run)))
  })
})
