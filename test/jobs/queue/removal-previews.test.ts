/** An operator learns what a purge or a deletion removes before it happens. In virtual time. */
import { expect, it, onTestFinished } from 'vitest'
import { queueActions } from '../../../src/jobs/server/actions/queue-actions.ts'
import type { QueueApi } from '../../../src/jobs/server/serving/queue-api.ts'
import { queueSystem } from '../../../src/jobs/server/system.ts'
import { createTestFabric } from '../../../src/testing.ts'

const DAY_MS = 86_400_000
const ORDER = {
  id: '01ARYZ6S41TSV4RRFFQ69G5FAV',
  actor: 'ada',
  address: '127.0.0.1',
  target: '',
  reason: null,
  isForced: false,
  isResumed: false,
  input: {},
  at: 0,
}

async function setUp(isStored: boolean) {
  const fabric = await createTestFabric({
    nodes: 1,
    seed: 1,
    disks: isStored,
    settings: isStored ? { persistenceConfig: { mode: 'memory' } } : {},
  })
  onTestFinished(() => fabric.close())
  const node = fabric.node(0)
  const action = (wanted: string, name: string) => {
    const found = queueActions.find((one) => one.name === wanted) as (typeof queueActions)[0]
    const given = [node.system(queueSystem) as QueueApi, { ...ORDER, name }] as const
    return {
      preview: () => fabric.settle(Promise.resolve(found.preview(...given))),
      run: () => fabric.settle(Promise.resolve(found.run(...given))),
    }
  }
  return { action, fabric, node }
}

it.each([false, true])('counts runs that sleep or wait (with storage: %s)', async (isStored) => {
  const { action, fabric, node } = await setUp(isStored)
  await fabric.settle(node.declareQueue('mails'))
  const worker = node.workflow<string>(
    'remind',
    async (run, how) => {
      if (how === 'job') await run.job('mail', 'mails', null)
      if (how === 'sleep') await run.sleep('a day', DAY_MS)
    },
    { queue: { maxOpenPerKey: 1 } },
  )
  await fabric.settle(worker.ready)
  for (const how of ['done', 'job']) await fabric.settle(node.workflows.start('remind', how))
  for (const how of ['sleep', 'without a slot'])
    await fabric.settle(node.workflows.start('remind', how, { fairKey: 'north' }))
  await fabric.advance(5_000)
  expect(await action('delete', 'workflow.remind').preview()).toMatch(
    'workflow.remind is deleted with 3 open runs, 0 dead letters and ',
  )
  const purge = action('purge', 'workflow.remind')
  expect(await purge.preview()).toMatch(/^3 open runs of workflow.remind are deleted. /)
  expect(await purge.run()).toMatchObject({
    summary: '3 open runs of workflow.remind were deleted',
  })
  expect(await purge.preview()).toMatch(/^0 open runs/)
})

it.each([false, true])('counts the events of a debounce (with storage: %s)', async (isStored) => {
  const { action, fabric, node } = await setUp(isStored)
  const on = { event: 'edited', key: 'page', debounce: { quietMs: DAY_MS, maxMs: DAY_MS } }
  await fabric.settle(node.workflow('index', () => 1, { on }).ready)
  for (const page of ['a', 'a', 'b']) await fabric.settle(node.events.send('edited', { page }))
  await fabric.advance(5_000)
  expect(await action('purge', 'mpreg.events').preview()).toMatch(/^3 pending events of/)
  expect(await action('delete', 'mpreg.events').preview()).toMatch('with 3 pending events')
})
