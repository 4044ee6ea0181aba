/** What a stopping node with SQLite has stored for a run wakes that run after the restart. */
import { expect, it, onTestFinished, vi } from 'vitest'
import type * as mpreg from '../../../src/index.ts'
import { JobRecords } from '../../../src/jobs/server/engines/local/jobs/job-records.ts'
import { inSqlite, startNode } from '../../support/nodes.ts'

const WAIT = { timeout: 60_000 }

async function started(settings: mpreg.SettingsInput) {
  const node = await startNode(settings)
  const calls: string[] = []
  const work = (run: mpreg.RunContext) => {
    calls.push(run.id)
    return run.waitFor('approval')
  }
  await node.workflow('order', work, { queue: { maxOpenPerKey: 1 } }).ready
  const run = (id: string) => node.workflows.get('order', id)
  const until = (id: string, state: string) =>
    expect.poll(async () => (await run(id).status()).state, WAIT).toBe(state)
  async function begin(id: string): Promise<void> {
    await node.workflows.start('order', null, { id, fairKey: id })
    await expect.poll(() => calls, WAIT).toContain(id)
    await until(id, 'suspended')
  }
  return { begin, calls, node, run, until }
}

it('stores the wake-up together with a signal that reaches a closed queue', async () => {
  const wake = vi.spyOn(JobRecords.prototype, 'wake')
  onTestFinished(() => wake.mockRestore())
  const { begin, run } = await started(await inSqlite())
  await begin('a')
  const records = wake.mock.contexts[0] as JobRecords
  records.close()
  await run('a').signal('approval', 1)
  expect((await run('a').status()).state).not.toBe('suspended')
})

it('wakes the runs that were stored without their wake-up, and no others', async () => {
  const settings = await inSqlite()
  const before = await started(settings)
  for (const id of ['signalled', 'cancelled', 'holder', 'idle']) await before.begin(id)
  await before.node.workflows.start('order', null, { id: 'held', fairKey: 'holder' })
  await before.run('idle').signal('other', null)
  await before.until('idle', 'suspended')
  // A stored file may have the signals, and lack the wake-ups.
  const wake = vi.spyOn(JobRecords.prototype, 'wake').mockImplementation(() => {})
  onTestFinished(() => wake.mockRestore())
  await before.run('signalled').signal('approval', 1)
  await before.run('cancelled').cancel()
  const kwargs = { queue_name: 'workflow.order', job_id: 'holder', force: true }
  await before.node.callWith({ kwargs }, 'queue_job_cancel')
  await expect.poll(() => wake.mock.calls.map(([job]) => job?.id), WAIT).toContain('held')
  await before.node.stop()
  wake.mockRestore()

  const { calls, until } = await started(settings)
  await until('signalled', 'completed')
  await until('cancelled', 'cancelled')
  await expect.poll(() => calls.toSorted(), WAIT).toEqual(['cancelled', 'held', 'signalled'])
})
