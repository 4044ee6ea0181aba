/**
 * Budgets of statements for runs, as PostgreSQL's server counts them. A poll or a busy machine can
 * only add statements, so each case takes the lowest count of several tries. The README of the
 * workflow engine says what each statement is for.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createNode, type RunContext } from '../../../src/index.ts'
import { useDatabase } from '../../jobs/database-client/database.ts'
import { CountingProxy } from '../../support/counting-proxy.ts'
import { isPostgresNeeded } from './postgres-server.ts'

const TRIES = 40
/** The statements that follow a result count too, if they come within this time. */
const QUIET_MS = 40

async function steps(run: RunContext, count: number): Promise<void> {
  for (let done = 0; done < count; done++) await run.step(`step-${done}`, () => done)
}

describe.runIf(isPostgresNeeded)('the statements', { timeout: 240_000 }, () => {
  const database = useDatabase()

  async function start() {
    const proxy = await CountingProxy.start(await database.another())
    onTestFinished(() => proxy[Symbol.asyncDispose]())
    const ports = { host: '127.0.0.1', port: 0, monitoringPort: 0 }
    const given = { ...ports, databaseUrl: proxy.url, logLevel: 'ERROR' } as const
    const node = await createNode(given)
    onTestFinished(() => node.stop())
    await node.start()
    for (let at = 0; at < 10; at++) await node.workflow(`flow-${at}`, steps).ready

    /** @param prepare Its statements do not count. It returns the work whose statements do. */
    async function expectWithin(budget: number, prepare: () => Promise<() => Promise<unknown>>) {
      let fewest: readonly string[] | undefined
      for (let tries = 0; tries < TRIES && (fewest?.length ?? budget + 1) > budget; tries++) {
        const work = await prepare()
        await sleep(3 * QUIET_MS)
        proxy.reset()
        await work()
        await sleep(QUIET_MS)
        if (fewest === undefined || proxy.statements < fewest.length) fewest = [...proxy.texts]
      }
      const starts = fewest?.map((text) => text.replace(/\s+/g, ' ').slice(0, 80))
      expect(starts).not.toEqual([])
      expect(starts?.length, starts?.join('\n')).toBeLessThanOrEqual(budget)
    }
    return { node, expectWithin }
  }

  it('of a run are one for each step, and three more', async () => {
    const { expectWithin, node } = await start()
    for (const count of [1, 5]) {
      const run = async () => (await node.workflows.start('flow-0', count)).result()
      await expectWithin(count + 3, async () => run)
    }
  })

  it('of a signal that wakes a run for one more step stay within their budget', async () => {
    const { expectWithin, node } = await start()
    await node.workflow('waiting', (run) => run.waitFor('go').then(() => steps(run, 1))).ready
    await expectWithin(10, async () => {
      const run = await node.workflows.start('waiting', null)
      await expect.poll(async () => (await run.status()).state).toBe('suspended')
      return () => run.signal('go', null).then(() => run.result())
    })
  })

  it('of a run that waits for a child stay within their budget', async () => {
    const { expectWithin, node } = await start()
    await node.workflow('child', (run) => run.step('rest', () => sleep(QUIET_MS))).ready
    await node.workflow('parent', (run) => run.child('only', 'child', null)).ready
    const run = async () => (await node.workflows.start('parent', null)).result()
    await expectWithin(29, async () => run)
  })

  it('of an event that starts a run of one step stay within their budget', async () => {
    const { expectWithin, node } = await start()
    let ran = Promise.withResolvers<void>()
    const define = (run: RunContext) => steps(run, 1).then(() => ran.resolve())
    await node.workflow('triggered', define, { on: 'happened' }).ready
    await expectWithin(9, async () => {
      ran = Promise.withResolvers()
      return () => node.events.send('happened', null).then(() => ran.promise)
    })
  })
})
