/** Erasures through crashes and outages, in virtual time. */

import { expect, it, onTestFinished } from 'vitest'
import type { Node, RunContext } from '../../../src/index.ts'
import { JOB_PARTS } from '../../../src/jobs/storage/index.ts'
import { sampleOf } from '../../support/sampled.ts'
import { pause as pauseIn, simulated } from '../workflows/generated/worlds.ts'
import { STORED, setUp } from '../workflows/sim-world.ts'
import { freeze, TRIGGERS } from './events.ts'
import { checkErasures } from './generated.ts'
import { NOTHING, stateOf } from './promises.ts'

const tags = { customer: 'c-17' }

it('leaves nothing of generated programs', async () => {
  for (const seed of sampleOf([1, 2])) await checkErasures(simulated, seed)
})

it('refuses a late job that an earlier generation had only planned', () =>
  checkErasures(simulated, 14))

it('refuses a late start while its queue is being merged', () => checkErasures(simulated, 319))

it('ends although the last request of a merge was lost', () => checkErasures(simulated, 385))

it('keeps refusing an erased id after its queue was merged', async () => {
  const world = await simulated(1, true)
  onTestFinished(() => world.close())
  const [ada, bob] = [world.node(0), world.node(1)] as [Node, Node]
  const submit = (node: Node) => world.settle(node.submit('mails', 0, { messageId: 'a', tags }))
  for (const node of [ada, bob])
    await world.settle(node.declareQueue('mails').then(() => pauseIn(world.env, 200)))
  await submit(bob)
  // The queue has forgotten the repeat key by then.
  await world.settle(pauseIn(world.env, 610_000))
  await world.settle(bob.erase({ tags }))
  await world.settle(world.meet().then(() => pauseIn(world.env, 60_000)))
  await expect(submit(ada)).rejects.toThrow('erased')
})

it('continues after a crash, spares a newer run, and frees the id after ten minutes', async () => {
  const { fabric, node, pause } = await setUp(STORED)
  node.workflow('order', (run) => run.waitFor('go').catch(() => run.waitFor('never')), {})
  const start = (id: string) =>
    fabric.settle(fabric.node(0).workflows.start('order', null, { id, tags }))
  const state = (id: string) => fabric.settle(stateOf(fabric.node(0).workflows.get('order', id)))
  const wait = (ms: number) => fabric.settle(pause(ms), 2 * ms)
  const restart = async () => {
    fabric.crash(0)
    await fabric.start(0)
  }
  await start('old')
  await wait(2_000)
  node.erase({ tags }).catch(() => {})
  await wait(2_000)
  await restart()
  await start('new')
  expect(await state('old')).not.toBe('unknown')
  await wait(45_000)
  expect([await state('old'), await state('new')]).toEqual(['unknown', 'waiting'])
  await wait(400_000)
  await restart()
  await expect(start('old')).rejects.toMatchObject({ errorCode: 'id_taken' })
  await wait(200_000)
  expect((await start('old')).isNew).toBe(true)
})

it.each([1_000, 900_000])(
  'is incomplete while a node has been down for %i ms, and ends on its return',
  async (ms) => {
    const { fabric, node, pause } = await setUp({ ...STORED, enableDefaultQueue: true }, 2)
    await fabric.settle(fabric.node(1).call('queue_create', 'workflow.mails'))
    await fabric.settle(node.call('queue_create', 'workflow.order'))
    node.workflow('order', (run) => run.child('mail', 'mails', 0, { id: 'mail' }))
    const run = await fabric.settle(node.workflows.start('order', null))
    await fabric.settle(pause(2_000))
    expect(await fabric.settle(stateOf(node.workflows.get('mails', 'mail')))).toBe('waiting')
    fabric.crash(1)
    await fabric.settle(pause(ms), 2 * ms)
    for (const target of [{ tags }, { workflow: 'order', id: run.id }])
      await expect(fabric.settle(node.erase(target), 120_000)).rejects.toMatchObject({
        code: 'erasure_incomplete',
        message: expect.stringContaining('mails'),
      })
    expect(await fabric.settle(stateOf(run))).toBe('cancelled')
    await fabric.start(1)
    await fabric.settle(pause(90_000), 100_000)
    for (const job of [run, node.workflows.get('mails', 'mail')])
      expect(await fabric.settle(stateOf(job))).toBe('unknown')
  },
)

it('waits for a cleanup that takes longer than a call may', async () => {
  const { fabric, node, pause, start } = await setUp()
  node.workflow('order', (run) => run.waitFor('go').finally(() => run.sleep('cleanup', 50_000)), {})
  const { id } = await start('order')
  await fabric.settle(pause(2_000))
  const erasing = node.erase({ workflow: 'order', id }, { cleanupMs: 60_000 })
  expect(await fabric.settle(erasing, 55_000)).toEqual({ ...NOTHING, runs: 1 })
})

it('does not list the pruned children of a run that starts over forever', async () => {
  const { fabric, node, start } = await setUp()
  node.workflow('child', () => 0, { queue: { keepJobsMax: 5 } })
  node.workflow('loop', async (run, round) => {
    await run.child('child', 'child', null)
    await run.sleep('rest', 1_000)
    return Number(round) < 65 && run.continueAsNew(Number(round) + 1)
  })
  const run = await start('loop', 0)
  await fabric.settle(run.result(), 200_000)
  expect(
    await node.queues?.get(run.queue)?.jobs.partSizes(run.id, JOB_PARTS.descendant),
  ).toHaveLength(7)
})

it('does not list pruned children behind many that are kept', async () => {
  const { fabric, node, start } = await setUp()
  node.workflow('kept', () => 0)
  node.workflow('child', () => 0, { queue: { keepJobsMax: 5 } })
  node.workflow('loop', async (run, round) => {
    if (round === 0)
      await Promise.all(Array.from({ length: 150 }, (_, at) => run.child(`kept-${at}`, 'kept', 0)))
    await run.child('child', 'child', null)
    await run.sleep('rest', 1_000)
    return Number(round) < 33 && run.continueAsNew(Number(round) + 1)
  })
  const run = await start('loop', 0)
  await fabric.settle(run.result(), 200_000)
  expect(
    await node.queues?.get(run.queue)?.jobs.partSizes(run.id, JOB_PARTS.descendant),
  ).toHaveLength(157)
})

it('erases the late ticks of a schedule, and spares the new work of a customer who returns', async () => {
  const { fabric, node, pause } = await setUp({ ...STORED, enableDefaultQueue: true }, 2)
  const wait = (ms: number) => fabric.settle(pause(ms), 2 * ms)
  await fabric.settle(fabric.node(1).call('queue_create', 'workflow.report'))
  await fabric.settle(
    fabric.node(1).workflows.schedule('report', 'often', { cron: '*/2 * * * * *', input: 0, tags }),
  )
  await wait(3_000)
  fabric.crash(1)
  await expect(fabric.settle(node.erase({ tags }), 120_000)).rejects.toThrow('report')
  await wait(1_000)
  await fabric.start(1)
  const back = fabric.node(1)
  back.workflow('report', () => 0)
  await fabric.settle(back.workflows.start('report', 0, { id: 'new', tags }))
  const ids = async () =>
    (await fabric.settle(back.jobs.list('workflow.report'))).jobs.map(({ job_id }) => job_id)
  await wait(10_000)
  expect((await ids()).length).toBeGreaterThan(4)
  await wait(90_000)
  expect(await ids()).toEqual(['new'])
})

it('continues repeated calls for one target as one erasure', async () => {
  const { fabric, node, pause, warnings } = await setUp({ ...STORED, enableDefaultQueue: true }, 2)
  await fabric.settle(fabric.node(1).call('queue_create', 'far'))
  await fabric.settle(node.call('queue_create', 'near'))
  await fabric.settle(node.submit('near', 0, { tags }))
  await fabric.settle(pause(2_000))
  fabric.crash(1)
  await fabric.settle(pause(60_000), 100_000)
  for (let call = 0; call < 3; call++)
    await expect(fabric.settle(node.erase({ tags }), 120_000)).rejects.toThrow('far')
  await fabric.settle(pause(45_000), 100_000)
  expect(warnings().filter((line) => line.includes('will be tried again'))).toHaveLength(1)
  await fabric.start(1)
  await fabric.settle(pause(5_000))
  expect(await fabric.settle(node.erase({ tags }))).toEqual({ ...NOTHING, jobs: 1 })
})

it.each(
  Object.entries(TRIGGERS).flatMap(([kind, triggers]) =>
    [false, true].map((returns) => ({ kind, returns, triggers })),
  ),
)(
  'refuses the $kind of an event that was frozen for long, with a new run: $returns',
  async ({ returns, triggers }) => {
    const { fabric, node, pause } = await setUp()
    const seen: unknown[] = []
    const work = async (run: RunContext, input: unknown) => {
      seen.push(input)
      for (let count = 0; ; count++) seen.push(await run.waitFor('changed', { step: `${count}` }))
    }
    await fabric.settle(node.workflow('cart', work, triggers('changed')).ready)
    const send = (text: string) =>
      fabric.settle(node.events.send('changed', { id: 'c', text }, { tags }))
    const freezing = freeze(node, 'queue_job_submit', 'queue_job_start_or_signal')
    await send('erased')
    const thaw = await fabric.settle(freezing)
    await fabric.settle(node.erase({ tags }))
    await fabric.settle(pause(700_000), 800_000)
    if (returns) await send('new')
    await fabric.settle(
      pause(2_000)
        .then(thaw)
        .then(() => pause(2_000)),
    )
    expect(JSON.stringify(seen)).not.toContain('erased')
    expect(seen.length > 0).toBe(returns)
  },
)

it.each([800_000, 1_700_000])(
  'loses no event behind the repeated id of one that was erased after %i ms',
  async (ageMs) => {
    const { fabric, node, pause } = await setUp()
    const seen: unknown[] = []
    const on = { event: 'made', batch: { max: 9, maxMs: 300_000 } }
    await fabric.settle(node.workflow('digest', (_, input) => seen.push(input), { on }).ready)
    await fabric.settle(node.call('queue_update', 'mpreg.events', { keep_jobs_seconds: 600 }))
    await fabric.settle(
      node.events.send('made', 'old', { id: 'a', tags }).then(() => pause(ageMs)),
      2 * ageMs,
    )
    await fabric.settle(node.erase({ tags }).then(() => pause(1_000)))
    for (const id of 'ab') await fabric.settle(node.events.send('made', id, { id, tags }))
    await fabric.settle(pause(301_000), 400_000)
    expect(seen).toEqual([['old'], ['b']])
  },
)

it('gives an event to a run that has taken an erased id as soon as it was free', async () => {
  const { fabric, node, pause } = await setUp()
  const on = ['changed', 'opened'].map((event) => ({ event, key: 'id' }))
  node.workflow('cart', (run) => run.waitFor('never'), { on, receives: 'changed' })
  const send = (name: string) =>
    fabric.settle(node.events.send(name, { id: 'c' }, { tags }).then((sent) => sent.effects()))
  await send('changed')
  await fabric.settle(node.erase({ tags }).then(() => pause(10_000)))
  await send('opened')
  await fabric.settle(
    pause(591_000).then(() => node.workflows.start('cart', null, { id: 'c' })),
    600_000,
  )
  expect(await send('changed')).toHaveLength(2)
})
