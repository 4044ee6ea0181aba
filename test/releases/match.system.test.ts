/** Nodes of release 0.7.0 meet triggers with `match`, their jobs, and parsed fields. */
import { expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import * as current from '../../src/index.ts'
import { inSqlite, startNode } from '../support/nodes.ts'
import { buildRelease } from './releases.ts'

const release: typeof current = await import(buildRelease('0.7.0').module('index.js'))

it('a rollback keeps the triggers and a stored match, and cancels no wrong run', async () => {
  const storage = await inSqlite()
  const first = await startNode(current, storage)
  await first.workflow('order', (run) => run.waitFor('end'), {
    on: { event: 'placed', key: 'order' },
    cancelOn: { event: 'left', match: 'user' },
  }).ready
  for (const data of [
    { order: 7, user: 1 },
    { order: 8, user: 7 },
  ])
    await (await first.events.send('placed', data)).effects()
  await first.queues?.pause('mpreg.events')
  await first.events.send('left', { user: 7 })
  await first.events.send('placed', { order: 9, user: 7 })
  await first.stop()

  const old = await startNode(release, storage)
  await old.queues?.resume('mpreg.events')
  const effectsOf = async (name: string) =>
    (await old.events.send(name, { order: 10, user: 7 })).effects()
  expect(await effectsOf('placed')).toMatchObject([{ effect: 'started' }])
  expect(await effectsOf('left')).toMatchObject([{ effect: 'none' }])
  const pending = async (node: typeof old) =>
    (await node.jobs.list('mpreg.events', { open: true })).jobs
  await expect
    .poll(async () => (await pending(old)).map(({ attempts }) => attempts > 1))
    .toEqual([true])
  await old.stop()

  const last = await startNode(current, storage)
  await expect.poll(() => pending(last)).toEqual([])
  const { runs } = await last.workflows.list({ open: true })
  expect(runs.map(({ eventKey }) => eventKey).sort()).toEqual(['10', '7', '9'])
})

it('a match that was sent through such a node fails with advice', async () => {
  const storage = await inSqlite()
  const first = await startNode(current, storage)
  await first.workflow('order', () => {}, {
    on: { event: 'placed', key: 'order' },
    receives: { event: 'paid', match: 'user' },
  }).ready
  await first.queues?.pause('mpreg.events')
  await first.stop()
  const old = await startNode(release, storage)
  await old.events.send('paid', { user: 7 }, { id: 'e' })
  await old.stop()
  const last = await startNode(current, storage)
  await last.queues?.resume('mpreg.events')
  await expect(last.job('mpreg.events', 'paid~e').result()).rejects.toThrow('send it again')
})

it('such a node still takes an event that its schema changes', async () => {
  const old = await startNode(release)
  await old.workflow('welcome', () => {}, { on: 'joined' }).ready
  const contract = current.defineContract({
    events: { joined: z.object({ plan: z.string().default('free') }) },
  })
  const client = await current.connect({ url: old.url, contract, defaults: '0.8' })
  onTestFinished(() => client.close())
  expect(await (await client.events.send('joined', {})).effects()).toMatchObject([
    { effect: 'started' },
  ])
})
