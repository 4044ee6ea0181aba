/** Release 0.6.0 cannot erase. It must neither pass for having done so, nor bring a run back. */

import { expect, it } from 'vitest'
import * as current from '../../src/index.ts'
import type { Queue } from '../../src/jobs/server/front/queue.ts'
import { queueSystem } from '../../src/jobs/server/system.ts'
import { jobWaiterHeaders } from '../../src/jobs/wire/index.ts'
import { stateOf, WAIT } from '../jobs/erasure/promises.ts'
import { isPostgresNeeded } from '../node/storage/postgres-server.ts'
import { inPostgres, startNode } from '../support/nodes.ts'
import { buildRelease } from './releases.ts'

const release: typeof current = await import(buildRelease('0.6.0').module('index.js'))
const tags = { customer: 'c-17' }

it('an erasure is incomplete while a node of release 0.6.0 has a queue', async () => {
  const old = await startNode(release)
  await old.declareQueue('mails')
  const node = await startNode(current, { peers: [old.url], enableDefaultQueue: true })
  await expect.poll(() => node.jobs.list('mails'), WAIT).toBeDefined()
  await expect(node.erase({ tags })).rejects.toMatchObject({
    code: 'erasure_incomplete',
    message: expect.stringContaining('upgrade'),
  })
})

it.runIf(isPostgresNeeded)('the ticks of release 0.6.0 are as old as their schedule', async () => {
  const storage = await inPostgres()
  const node = await startNode(current, storage)
  await node.workflow('report', () => 0).ready
  await node.workflows.schedule('report', 'rare', { cron: '0 0 29 2 *', input: 0, tags })
  const old = await startNode(release, storage)
  const untilMs = Date.now()
  const tick = await old.call('queue_schedule_trigger', 'workflow.report', 'rare')
  const run = node.workflows.get('report', (tick as { job_id: string }).job_id)
  await run.result()
  const job = await node.system(queueSystem)?.get(run.queue)?.erasure.current(run.id)
  expect(job?.givenMs).toBeLessThan(untilMs)
})

it.runIf(isPostgresNeeded)(
  'what a replica of release 0.6.0 has started is erased for good',
  async () => {
    const storage = await inPostgres()
    const node = await startNode(current, storage)
    const old = await startNode(release, storage)
    await old.workflow('child', () => 0).ready
    await old.workflow('order', async (run, isLast) => {
      await run.child('child', 'child', null)
      return isLast ? run.step('last', () => 0) : run.continueAsNew(true)
    }).ready
    const run = await node.workflows.start('order', false, { id: 'run', tags })
    await run.result()
    await (await old.workflows.fork('order', 'run', { from: 'last' })).result()
    const [relay = ''] =
      /mpreg-relay\/\w+/.exec(
        JSON.stringify(await old.call('queue_job_history', run.queue, 'run')),
      ) ?? []

    expect(await node.erase({ tags })).toMatchObject({ runs: 4 })
    const headers = jobWaiterHeaders({ queue_name: run.queue, job_id: relay })
    await old.workflows.start('child', null, { id: 'late', headers })
    await expect(old.workflows.start('order', false, { id: 'run' })).rejects.toThrow('ten minutes')
    await expect(
      old.workflows.startOrSignal('order', false, { id: 'run', signal: 'a', value: 0 }),
    ).rejects.toThrow('erased')
    expect(await stateOf(run)).toBe('unknown')
    expect((await node.workflows.list()).runs).toEqual([])
  },
)

it.runIf(isPostgresNeeded)('a late fork by release 0.6.0 does not bring a run back', async () => {
  const storage = await inPostgres()
  const node = await startNode(current, storage)
  await node.workflow('order', (run) => run.step('last', () => 0)).ready
  const old = await startNode(release, storage)
  await (await node.workflows.start('order', 0, { id: 'run', tags })).result()
  const jobs = old.queues?.get('workflow.order')?.jobs as Queue['jobs']
  const block = jobs.block.bind(jobs)
  jobs.block = (...given) => node.erase({ tags }).then(() => block(...given))
  await expect(old.workflows.fork('order', 'run', { from: 'last' })).rejects.toThrow()
  expect(await stateOf(node.workflows.get('order', 'run'))).toBe('unknown')
  expect((await node.workflows.list()).runs).toEqual([])
})
