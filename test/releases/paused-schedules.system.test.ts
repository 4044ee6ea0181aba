/** A replica of release 0.5.0 does not know pauses, and must obey one all the same. */
import { expect, it } from 'vitest'
import * as current from '../../src/index.ts'
import { isPostgresNeeded } from '../node/storage/postgres-server.ts'
import { inPostgres, STORAGES, startNode } from '../support/nodes.ts'
import { buildRelease } from './releases.ts'

const release: typeof current = await import(buildRelease('0.5.0').module('index.js'))

it.each(STORAGES)('a backfill in %s repeats no tick of release 0.5.0', async (kind, open) => {
  const storage = await open()
  const old = await startNode(release, storage)
  const ticks: Date[] = []
  await old.workflow('tick', (run) => void ticks.push(run.scheduledFor as Date)).ready
  await old.workflows.schedule('tick', 'often', { cron: '* * * * * *' })
  await expect.poll(() => ticks.length).toBeGreaterThan(0)
  await old.stop()
  const { workflows } = await startNode(current, storage)
  const from = ticks[0] as Date
  const backfill = workflows.backfillSchedule('tick', 'often', { from, to: from })
  if (kind === 'SQLite') await expect(backfill).rejects.toThrow('under another id')
  else expect(await backfill).toMatchObject([{ isNew: false }])
})

it.runIf(isPostgresNeeded)(
  'release 0.5.0 sends no tick of a paused schedule, and runs forks',
  async () => {
    const storage = await inPostgres()
    const [old, node] = [await startNode(release, storage), await startNode(current, storage)]
    const ticks = { paused: [] as number[], active: [] as number[] }
    let count = 0
    await old.workflow('tick', async (run, name: keyof typeof ticks) => [
      await run.step('first', () => ++count),
      await run.step('note', () => ticks[name].push(run.scheduledFor?.getTime() ?? 0) > 0),
    ]).ready
    const declare = (name: string, cron: string) =>
      old.workflows.schedule('tick', name, { cron, input: name })
    await declare('paused', '0 0 1 1 *')
    await node.workflows.pauseSchedule('tick', 'paused')
    for (const name of ['paused', 'active']) await declare(name, '* * * * * *')
    await expect.poll(() => ticks.active.length).toBeGreaterThan(2)
    expect(ticks.paused).toEqual([])

    const run = await node.workflows.triggerSchedule('tick', 'active')
    const result = await run.result()
    expect(await (await node.workflows.fork('tick', run.id, { from: 'note' })).result()).toEqual(
      result,
    )
    await node.workflows.resumeSchedule('tick', 'paused')
    await node.stop()
    const stoppedMs = Date.now()
    await expect.poll(() => ticks.paused.at(-1) ?? 0).toBeGreaterThan(stoppedMs)
  },
)
