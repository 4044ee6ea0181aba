/** Checks the order of deliveries behind one tenant's import, which has a key for each event. */
import { expect, vi } from 'vitest'
import type { Node, TriggerOptions } from '../../../src/index.ts'
import { Collectors } from '../../../src/jobs/server/events/collectors.ts'
import { TriggeredRuns } from '../../../src/jobs/server/events/triggered-runs.ts'
import { DAY } from './model.ts'

type SendOptions = Parameters<Node['events']['sendMany']>[1]

interface Surroundings {
  pause(): Promise<unknown>
  inTransaction?(work: (options: SendOptions) => Promise<void>): Promise<unknown>
}

const EVENTS = 'mpreg.events'
const SIZE = 60
const TRIGGERS: Record<string, TriggerOptions> = {
  row: { on: { event: 'row', key: 'key' } },
  mail: { on: { event: 'mail', key: 'key' } },
  digest: { on: { event: 'digest', batch: { max: 9, maxMs: DAY } } },
  order: { on: { event: 'order', key: 'key' }, cancelOn: { event: 'left', match: 'user' } },
}

export async function checkFlood(
  node: Node,
  { inTransaction = (work) => work({}), pause }: Surroundings,
): Promise<void> {
  for (const [name, triggers] of Object.entries(TRIGGERS)) {
    const worker = node.workflow(name, () => {}, triggers)
    await worker.ready
    await worker.stop()
  }
  const event = (name: string, id: string, key: number, tenant = 'bob') => ({
    name,
    id,
    data: { key, user: 7 },
    tags: { tenant },
  })
  const [collected] = await (await node.events.send('digest', 1)).effects()
  const collector = node.job(EVENTS, `${collected?.runId}`)
  const hasState = async (state: string) => (await collector.status()).state === state
  while (!(await hasState('suspended'))) await pause()
  // With one delivery at a time, the order does not depend on how long each takes.
  await node.call('queue_update', EVENTS, { max_in_flight: 1 })
  await node.call('queue_pause', EVENTS)
  await node.events.sendMany(
    Array.from({ length: SIZE }, (_, n) => event('row', `${n}`, n, 'acme')),
  )

  // A signal wakes the collector as its time would, however slow the machine is.
  const kwargs = { queue_name: EVENTS, job_id: collector.id, name: 'wake', value: null }
  await node.callWith({ kwargs: { ...kwargs, signal_id: 'wake' } }, 'queue_job_signal')
  while (!(await hasState('waiting'))) await pause()
  const others = [
    event('mail', 'first', 1),
    event('mail', 'second', 1),
    event('row', 'tenant', -1),
    event('order', 'placed', 1),
    event('left', 'left', 1),
    event('row', 'follower', SIZE - 1),
  ]
  await inTransaction(async (options) => {
    for (const one of others) await node.events.sendMany([one], options)
  })

  using start = vi.spyOn(TriggeredRuns.prototype, 'start')
  using cancel = vi.spyOn(TriggeredRuns.prototype, 'cancel')
  using handle = vi.spyOn(Collectors.prototype, 'handle')
  await node.call('queue_resume', EVENTS)
  await node.job(EVENTS, 'row~follower').result()
  const turnOf = (id: string) =>
    start.mock.invocationCallOrder[start.mock.calls.findIndex(([{ origin }]) => origin.id === id)]
  const turns = {
    collector: handle.mock.invocationCallOrder[0],
    match: cancel.mock.invocationCallOrder[0],
    ...Object.fromEntries(['first', 'second', 'tenant', 'placed'].map((id) => [id, turnOf(id)])),
  }
  const end = turnOf(`${SIZE - 1}`) ?? 0
  expect(Object.entries(turns).filter(([, turn = end]) => turn >= end)).toEqual([])
  expect(turnOf('second')).toBeGreaterThan(turnOf('first') ?? end)
  expect(turnOf('follower')).toBeGreaterThan(end)
}
