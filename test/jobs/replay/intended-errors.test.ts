/**
 * Code throws some errors on purpose, and other runs may have failed with them. The check must
 * still fail a deploy that brings such an error to a run that had passed that place.
 */
import { expect, it } from 'vitest'
import type { Node, RunContext } from '../../../src/index.ts'
import { checkDeploy, WorkflowCode } from '../../../src/jobs/replay/index.ts'
import { createTestFabric } from '../../../src/testing.ts'

type Code = (run: RunContext, amount: number) => Promise<unknown>
/** The input of a run, and then the signals that it gets and the milliseconds that pass. */
type Story = [amount: number, ...events: (string | number)[]]

/** Checks the new code, deploys it, and returns what has become of the run with the id `open`. */
async function deploy(old: Code, next: Code, stories: Record<string, Story>) {
  using fabric = await createTestFabric({ nodes: 1, seed: 1 })
  const node = fabric.node(0) as unknown as Node
  const worker = node.workflow('order', old, { onError() {} })
  for (const [id, [amount, ...events]] of Object.entries(stories)) {
    const run = await fabric.settle(node.workflows.start('order', amount, { id }))
    for (const event of [1_000, ...events, 1_000])
      if (typeof event === 'number') await fabric.advance(event)
      else await fabric.settle(run.signal(event, true))
  }
  const code = new WorkflowCode()
  ;(code.createNode({}) as Node).workflow('order', next)
  const check = await checkDeploy(node, code, { workflows: ['order'], finished: 50 })
  await fabric.settle(worker.stop())
  node.workflow('order', next, { onError() {} })
  const open = node.workflows.get('order', 'open')
  await fabric.settle(open.signal('packed', true))
  await fabric.advance(10_000)
  return { ...check, state: (await fabric.settle(open.status())).state }
}

async function chargeAndShip(run: RunContext) {
  await run.step('charge', () => 'charged')
  await run.waitFor('packed')
  return run.step('ship', () => 'shipped')
}

const limited =
  (limit: number, beforeError?: (run: RunContext) => Promise<unknown>): Code =>
  async (run, amount) => {
    if ((await run.step('quote', () => amount)) <= limit) return chargeAndShip(run)
    await beforeError?.(run)
    throw new Error('over the limit')
  }
const notify = (run: RunContext) => run.step('notify', () => 'notified')
const locked =
  (code: Code): Code =>
  async (run, amount) => {
    try {
      return await code(run, amount)
    } finally {
      await run.step('unlock', () => 'unlocked')
    }
  }

it.each<[string, Code, Code]>([
  ['at once', limited(100), limited(50)],
  ['after a new sleep', limited(100), limited(50, (run) => run.sleep('pause', 100))],
  ['after a new reading of the clock', limited(100), limited(50, (run) => run.now('at'))],
  ['after a step that failed runs have too', limited(100, notify), limited(50, notify)],
  ['through a finally block', locked(limited(100)), locked(limited(50))],
])('the check fails a lower limit that refuses a charged order %s', async (_, old, next) => {
  const stories: Record<string, Story> = { failed: [500], completed: [10, 'packed'], open: [80] }
  const { groups, state } = await deploy(old, next, stories)
  expect(state).toBe('failed')
  expect(groups).toContainEqual(expect.objectContaining({ openRuns: 1, isWarning: false }))
})

it.each<Record<string, Story>>([{}, { failed: [1, 600_000] }])(
  'the check fails a shorter deadline that refuses an approved order, beside the runs %j',
  async (others) => {
    const code = (isPatient: boolean) => async (run: RunContext) => {
      const { name } = await run.race({
        approved: (run) => run.waitFor('approval'),
        async late(run) {
          await run.sleep('first', 5_000)
          await run.step('remind', () => 'reminded')
          if (isPatient) await run.sleep('second', 500_000)
        },
      })
      if (name === 'approved') return chargeAndShip(run)
      await run.sleep('grace', 100)
      throw new Error('not approved in time')
    }
    const stories: Record<string, Story> = { ...others, open: [1, 10_000, 'approval'] }
    const outcome = await deploy(code(true), code(false), stories)
    expect(outcome).toMatchObject({ isSafe: false, state: 'failed' })
  },
)

it('the check passes the removal of a step before one whose result may be refused', async () => {
  const code = (isAudited: boolean) => async (run: RunContext) => {
    if (isAudited) await run.step('audit', () => 'audited')
    if (isAudited) await run.waitFor('review')
    if ((await run.step('screen', () => 'clean')) !== 'clean') throw new Error('refused')
    return chargeAndShip(run)
  }
  const stories: Record<string, Story> = { completed: [1, 'review', 'packed'], open: [1] }
  const outcome = await deploy(code(true), code(false), stories)
  expect(outcome).toMatchObject({ isSafe: true, state: 'completed' })
})

it("a shield's error that the code catches is not blamed for what a new step decides", async () => {
  const code = (hasPolicy: boolean) => async (run: RunContext) => {
    const pay = async (run: RunContext) => {
      if (!(await run.step('card', () => false))) throw new Error('declined')
    }
    await run.shield(pay).catch(async (error) => {
      if (hasPolicy && (await run.step('policy', () => 'invoice')) !== 'invoice') throw error
    })
    return chargeAndShip(run)
  }
  const { groups } = await deploy(code(false), code(true), { open: [1] })
  expect(groups.map(({ message }) => message)).toEqual([expect.stringContaining("'policy'")])
})
