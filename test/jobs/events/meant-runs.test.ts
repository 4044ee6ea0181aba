/** Late requests, erased events and reused ids in virtual time. */
import { expect, it, vi } from 'vitest'
import { JobService } from '../../../src/jobs/server/service/job-service.ts'
import { fail } from '../workflows/flows.ts'
import type { World } from '../workflows/generated/worlds.ts'
import { setUp } from '../workflows/sim-world.ts'
import { Outage } from './failed-runs.ts'
import { MEANT_RUNS } from './meant-runs.ts'

it.each(Object.entries(MEANT_RUNS))('%s', async (_, work) => {
  const { fabric } = await setUp({}, 2)
  const world = { env: fabric.env(1), node: (at: number) => fabric.node(at) } as unknown as World
  await fabric.settle(work(new Outage(world), world))
})

async function withEvent() {
  const { fabric, node } = await setUp()
  const tags = { customer: 'ada' }
  node.workflow('w', () => {}, { on: 'placed' })
  const send = () => fabric.settle(node.events.send('placed', null, { id: 'e', tags }))
  const sent = await send()
  await fabric.settle(sent.effects())
  return { fabric, send, sent, erase: () => fabric.settle(node.erase({ tags })) }
}

it('says that an event without effects may have been erased', async () => {
  const { erase, fabric, sent } = await withEvent()
  await erase()
  await expect(fabric.settle(sent.effects())).rejects.toMatchObject({
    code: 'job_not_found',
    message: expect.stringContaining('its event has been erased'),
  })
})

it('counts skipped time towards the ten minutes for which an id is remembered', async () => {
  const { erase, fabric, send } = await withEvent()
  await erase()
  for (let skips = 0; skips < 3; skips++) {
    expect((await send()).isNew).toBe(false)
    await fabric.skip(4 * 60_000)
  }
  expect(await fabric.settle((await send()).effects())).toMatchObject([{ effect: 'started' }])
})

it('tells a kept run the id by which a link reaches it', async () => {
  const { fabric, node } = await setUp()
  const links: unknown[] = []
  node.workflow(
    'w',
    (run) => run.step('mail', () => fail(`${links.push(run.currentId)}`), { retries: 0 }),
    { onError() {} },
  )
  for (const value of [1, 2]) {
    await fabric.settle(node.workflows.startOrSignal('w', null, { id: 'c', signal: 'go', value }))
    await fabric.advance(1_000)
  }
  const kept = (await fabric.settle(node.workflows.list())).runs.find(({ id }) => id !== 'c')?.id
  await fabric.settle(node.workflows.get('w', `${kept}`).retry())
  await fabric.advance(1_000)
  expect(links).toEqual(['c', 'c', kept])
})

it.each([
  [false, 1],
  [true, 2],
] as const)(
  'with keepFailedRuns: %s, an event fetches only the open and the failed runs of its key',
  async (keepFailedRuns, reached) => {
    const { fabric, node } = await setUp()
    const options = { on: { event: 'placed', key: 'key' }, receives: 'paid', onError() {} }
    node.workflow(
      'w',
      (run, { n }: { n: number }) => (n === 0 ? fail('broken') : n > 1 || run.waitFor('paid')),
      { ...options, queue: { keepFailedRuns } },
    )
    for (let n = 0; n < 70; n++) {
      await fabric.settle(node.events.send('placed', { key: 'k', n }))
      await fabric.advance(10)
    }
    using call = vi.spyOn(JobService.prototype, 'call')
    const sent = await fabric.settle(node.events.send('paid', { key: 'k' }))
    const effects = await fabric.settle(sent.effects())
    expect(effects.filter(({ effect }) => effect === 'signalled')).toHaveLength(reached)
    const listed = call.mock.settledResults.flatMap(({ value }) => Object(value).jobs ?? [])
    expect(listed).toHaveLength(2)
  },
)
