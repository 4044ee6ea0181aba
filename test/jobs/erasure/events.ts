/** An erasure reaches the data of events wherever they are on their way. */
import { randomUUID } from 'node:crypto'
import { expect, it, onTestFinished } from 'vitest'
import type { RunContext, TriggerOptions } from '../../../src/index.ts'
import type { QueueApi } from '../../../src/jobs/server/serving/queue-api.ts'
import { queueSystem } from '../../../src/jobs/server/system.ts'
import { type Site, WAIT } from './promises.ts'

export const TRIGGERS = {
  start: (event: string) => ({ on: event }),
  'start or signal': (event: string) => ({ on: { event, key: 'id' }, receives: event }),
  batch: (event: string) => ({ on: { event, batch: { max: 1, maxMs: 1_000 } } }),
  debounce: (event: string) => ({ on: { event, debounce: { quietMs: 1, maxMs: 1_000 } } }),
}

export function eventErasurePromises(site: () => Site): void {
  async function setUp(
    triggers: (event: string) => TriggerOptions,
    work = (_: RunContext): unknown => null,
  ) {
    const { eraser, node, stored } = site()
    const [name, marker] = [`n${randomUUID().slice(0, 8)}`, randomUUID()]
    const worker = node.workflow(name, work, { ...triggers(name), onError() {} })
    onTestFinished(() => worker.stop())
    await worker.ready
    const tags = { customer: name }
    const send = () => node.events.send(name, { id: 'c', marker }, { tags })
    const runs = async () => (await node.workflows.list({ workflow: name })).runs
    const isStored = async () => (await stored?.())?.includes(marker) ?? false
    return { eraser, isStored, name, node, runs, send, tags }
  }

  it.each(Object.entries(TRIGGERS))(
    'refuses the late %s of an erased event',
    async (_, triggers) => {
      const { eraser, isStored, runs, send, tags } = await setUp(triggers)
      const freezing = freeze(site().node, 'queue_job_submit', 'queue_job_start_or_signal')
      await send()
      const thaw = await freezing
      await eraser.erase({ tags })
      await site().freeErasedIds?.()
      await thaw()
      expect([await runs(), await isStored()]).toEqual([[], false])
    },
  )

  it('takes an erased event for a repeat, and stores the rest of its list', async () => {
    const { eraser, name, node, tags } = await setUp(TRIGGERS.start)
    const event = (id: string) => ({ name, id, tags, data: null })
    await node.events.sendMany([event('a')])
    await eraser.erase({ tags })
    for (const [ids, areNew] of [
      ['a', [false]],
      ['ab', [false, true]],
    ] as const)
      expect((await node.events.sendMany([...ids].map(event))).map(({ isNew }) => isNew)).toEqual(
        areNew,
      )
  })

  it('refuses the late event of an erased run', async () => {
    const { eraser, name, node, tags } = await setUp(TRIGGERS.start, (run) =>
      run.sendEvent('tell', 'late', null),
    )
    const freezing = freeze(site().node, 'queue_event_send')
    await node.workflows.start(name, null, { tags })
    const thaw = await freezing
    await eraser.erase({ tags }, { cleanupMs: 0 })
    await thaw()
    expect((await node.jobs.list('mpreg.events', { tags })).jobs).toEqual([])
  })

  it('erases the collected events together with their run', async () => {
    const { eraser, isStored, name, runs, send } = await setUp(TRIGGERS.batch)
    const [{ runId } = { runId: '' }] = await (await send()).effects()
    await expect.poll(runs, WAIT).toHaveLength(1)
    expect(await eraser.erase({ workflow: name, id: `${runId}` })).toMatchObject({
      runs: 1,
      jobs: 1,
    })
    expect(await isStored()).toBe(false)
  })
}

/** Freezes the next of these operations, and resolves with a function that lets it finish. */
export function freeze(node: Site['node'], ...names: string[]) {
  const { service } = node.system(queueSystem) as QueueApi
  const run = service.run.bind(service)
  return new Promise<() => Promise<unknown>>((frozen) => {
    service.run = (operation, ...rest) => {
      if (!names.includes(operation.name)) return run(operation, ...rest)
      service.run = run
      const { promise, resolve } = Promise.withResolvers<void>()
      const answer = promise.then(() => run(operation, ...rest))
      frozen(() => Promise.allSettled([resolve(), answer]))
      return answer
    }
  })
}
