/** The schedule of a workflow gives its runs the options of `start`. */
import { expect, it, onTestFinished } from 'vitest'
import type { RunContext, WorkflowOptions, WorkflowScheduleOptions } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'

const EVERY_SECOND = { cron: '* * * * * *' }

async function startSync(
  define: (run: RunContext) => unknown,
  options: WorkflowOptions = {},
  seed = 1,
) {
  const settings = { enableDefaultQueue: true }
  const fabric = await createTestFabric({ nodes: 1, seed, settings })
  onTestFinished(() => fabric.close())
  const node = fabric.node(0)
  await fabric.settle(node.workflow('sync', define, options).ready)
  const schedule = (more: Partial<WorkflowScheduleOptions>) =>
    fabric.settle(node.workflows.schedule('sync', 'often', { ...EVERY_SECOND, ...more }))
  const logged = (text: RegExp) =>
    fabric.records(0).filter((record) => text.test(JSON.stringify(record)))
  return { fabric, logged, node, schedule }
}

it('gives the runs of two installations different idempotency keys', async () => {
  const keys = new Set<string>()
  for (const seed of [1, 2]) {
    const define = (run: RunContext) =>
      run.step('pay', (step) => void keys.add(step.idempotencyKey))
    const { fabric, schedule } = await startSync(define, {}, seed)
    await schedule({ cron: '* * * * *' })
    await fabric.advance(61_000)
  }
  expect(keys.size).toBe(2)
})

it('runs with a fairKey neither overlap nor pile up, and no warning is logged', async () => {
  const events: string[] = []
  const { fabric, logged, schedule } = await startSync(
    async (run) => {
      await run.step('begin', () => events.push('begin'))
      await run.sleep('work', 4_500)
      await run.step('end', () => events.push('end'))
    },
    { queue: { maxOpenPerKey: 1, maxSizePerKey: 1 } },
  )
  await schedule({ fairKey: 'all' })
  await fabric.advance(12_000)
  expect(events).toEqual(['begin', 'end', 'begin', 'end', 'begin'])
  expect(logged(/"warn\w*".*not enqueued/i)).toEqual([])
})

it('a run with a replaceKey cancels the one that is still open', async () => {
  const ids: string[] = []
  const { fabric, node, schedule } = await startSync(async (run) => {
    await run.step('begin', () => ids.push(run.id))
    await run.waitFor('never')
  })
  await schedule({ replaceKey: 'latest' })
  await fabric.advance(2_500)
  await fabric.settle(node.workflows.unschedule('sync', 'often'))
  await fabric.advance(2_000)
  const states = await fabric.settle(
    Promise.all(ids.map(async (id) => (await node.workflows.get('sync', id).status()).state)),
  )
  expect(states.slice(-2)).toEqual(['cancelled', 'suspended'])
})

it('gives its runs their headers and priority', async () => {
  const order: string[] = []
  const { fabric, node, schedule } = await startSync(
    (run) => run.step('note', () => order.push(run.scheduledFor ? 'scheduled' : 'started')),
    { concurrency: 1 },
  )
  const { queues } = node.anywhere
  await fabric.settle(queues.pause('workflow.sync'))
  await fabric.settle(node.workflows.start('sync', null))
  await schedule({ headers: { tenant: 'north' }, priority: 7 })
  await fabric.advance(1_500)
  const waiting = await fabric.settle(queues.peek('workflow.sync'))
  expect(waiting.map(({ headers }) => headers.tenant)).toContain('north')
  await fabric.settle(queues.resume('workflow.sync'))
  await fabric.advance(500)
  expect([order[0], order.includes('started')]).toEqual(['scheduled', true])
})

it.each(['id', 'transaction', 'payload'])('refuses the option %s', async (name) => {
  const { schedule } = await startSync(() => {})
  await expect(schedule({ [name]: 'a' })).rejects.toThrow(
    `workflows.schedule has no option '${name}'`,
  )
})
