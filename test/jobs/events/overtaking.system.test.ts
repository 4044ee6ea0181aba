/** Events that pass others: those that pass a flood, and those that pass a failed match. */
import { describe, expect, it, vi } from 'vitest'
import type * as mpreg from '../../../src/index.ts'
import { Matches } from '../../../src/jobs/server/events/matches.ts'
import {
  TriggeredRuns,
  UndeliverableEventError,
} from '../../../src/jobs/server/events/triggered-runs.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { inSqlite, startNode } from '../../support/nodes.ts'
import { sampleTests } from '../../support/sampled.ts'
import { newName, useDatabase } from '../database-client/database.ts'
import { DAY } from './model.ts'

type Create = () => Promise<mpreg.SettingsInput>

const QUEUE = 'mpreg.events'
const sleep = (run: mpreg.RunContext) => run.sleep('wait', DAY)

function floodPromises(create: Create): void {
  it('accepts occasional events beside a flood over many keys, and lets them pass it', async () => {
    const node = await startNode(await create())
    for (const event of 'ab') await node.workflow(event, sleep, { on: { event, key: 'key' } }).ready
    await node.call('queue_update', QUEUE, { max_size: 1_000, max_in_flight: 1 })
    await node.call('queue_pause', QUEUE)
    const flood = (length: number) =>
      node.events.sendMany(Array.from({ length }, (_, key) => ({ name: 'a', data: { key } })))
    const [first] = await flood(300)
    // On PostgreSQL, this call counts the backlog without waiting for the next poll.
    await node.call('queue_info', QUEUE)
    await expect(flood(700)).rejects.toThrow('a reserve for occasional events')
    await node.events.send('a', { key: 299 }, { id: 'busy' })
    await node.events.send('b', { key: 1 }, { id: 'other' })
    await node.events.send('a', { key: 300 }, { id: 'idle' })
    using start = vi.spyOn(TriggeredRuns.prototype, 'start')
    await node.call('queue_resume', QUEUE)
    // A local queue first serves the 16 events that the flood had while it was still short.
    const turns = 16 + 2
    await expect.poll(() => start.mock.calls.length, { timeout: 60_000 }).toBeGreaterThan(turns)
    const ids = start.mock.calls.slice(0, turns).map(([{ origin }]) => origin.id)
    expect(ids).toEqual(expect.arrayContaining([first?.id, 'other', 'idle']))
    expect(ids).not.toContain('busy')
  })
}

function matchPromises(create: Create): void {
  async function shop(more: object, receives: string[] = []) {
    const node = await startNode(await create())
    const on = { event: 'placed', key: 'key', ...more }
    await node.workflow('w', sleep, { on, receives, cancelOn: { event: 'left', match: 'user' } })
      .ready
    async function place(key: string) {
      const [effect] = await (await node.events.send('placed', { key, user: 1 })).effects()
      return effect?.runId
    }
    async function failToCancel() {
      const sent = await node.events.send('left', { user: 1 })
      await expect(sent.effects()).rejects.toThrow('broken')
      const [job] = (await node.jobs.list(QUEUE, { state: 'failed' })).jobs
      return async (how: string) => {
        if (how === 'retry') await node.job(QUEUE, `${job?.job_id}`).retry()
        else await node.call('queue_redrive', QUEUE)
        return (await sent.effects()).map(({ runId }) => runId)
      }
    }
    return { failToCancel, node, place }
  }
  const broken = new UndeliverableEventError('broken')

  it.each([
    ['retry', {}, 'a'],
    ['redrive', {}, 'a'],
    ['redrive', { debounce: { quietMs: DAY, maxMs: DAY } }, 'c'],
  ])('spares later runs at the %s of a match, with %j', async (how, more, key) => {
    const { failToCancel, place } = await shop(more)
    const earlier = await place('a')
    using _ = vi.spyOn(Matches.prototype, 'deliver').mockRejectedValueOnce(broken)
    const repeat = await failToCancel()
    for (const later of [key, 'b']) await place(later)
    expect(await repeat(how)).toEqual([earlier])
  })

  it.each(['retry', 'redrive'])('spares the next run of an id at the %s of a copy', async (how) => {
    const { failToCancel, node, place } = await shop({}, ['placed'])
    await place('a')
    using cancel = vi.spyOn(TriggeredRuns.prototype, 'cancel').mockRejectedValueOnce(broken)
    const repeat = await failToCancel()
    expect(cancel.mock.calls.map(([event]) => event.isLate)).toEqual([false])
    await node.workflows.get('w', 'a').cancel()
    await place('a')
    expect(await repeat(how)).toEqual([null])
  })
}

function promises(create: Create): void {
  floodPromises(create)
  matchPromises(create)
}

describe('in memory', () => promises(async () => ({})))

describe('in SQLite', () => {
  sampleTests()
  promises(inSqlite)
})

describe.runIf(isPostgresNeeded)('in PostgreSQL', () => {
  sampleTests()
  const database = useDatabase()
  promises(async () => ({ databaseUrl: database.url, clusterId: newName() }))
})
