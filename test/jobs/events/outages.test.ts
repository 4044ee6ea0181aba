/** Events and triggers while nodes, workers and queues come and go. */

import { expect, it, onTestFinished } from 'vitest'
import type { Node, RunContext } from '../../../src/index.ts'
import { reportEvents } from '../../../src/jobs/server/events/events-report.ts'
import { queueSystem } from '../../../src/jobs/server/system.ts'
import { pause, simulated } from '../workflows/generated/worlds.ts'
import { STORED, setUp } from '../workflows/sim-world.ts'
import { storedRuns } from './judge.ts'
import { DAY } from './model.ts'

const sleep = (run: RunContext) => run.sleep('wait', DAY)
const keyed = (event: string) => ({ event, key: 'key' })

/** Node 0 has the queue of events. */
async function setUpEvents(nodes = 2) {
  const { fabric, node } = await setUp(STORED, nodes)
  await fabric.settle(node.workflow('first', () => {}, { on: 'other' }).ready)
  const send = (name: string, n = 0) =>
    fabric.settle(fabric.node(0).events.send(name, { key: 'x', n }))
  const effectsOf = async (name: string, n = 0) => fabric.settle((await send(name, n)).effects())
  return { fabric, node, send, effectsOf }
}

it('knows the latest triggers of a node that is down, even after its own restart', async () => {
  const { fabric, send } = await setUpEvents()
  for (const on of ['old', 'new'])
    await fabric.settle(fabric.node(1).workflow('w', sleep, { on }).ready)
  await fabric.advance(1_000)
  for (const index of [1, 0]) fabric.crash(index)
  await fabric.start(0)
  const sent = await send('new')
  await fabric.start(1)
  expect(await fabric.settle(sent.effects())).toMatchObject([{ effect: 'started' }])
})

it('keeps the order of many keys whose events wait for a retry during a restart', async () => {
  const { fabric, node } = await setUpEvents(1)
  const worker = node.workflow('w', sleep, { on: keyed('a'), queue: { maxSize: 1 } })
  await fabric.settle(worker.ready.then(() => worker.stop()))
  await fabric.settle(node.workflows.start('w', null))
  await fabric.settle(
    node.call('queue_update', 'mpreg.events', {
      retry_backoff_seconds: 600,
      retry_backoff_max_seconds: 600,
    }),
  )
  const events = Array.from({ length: 520 }, (_, key) => ({ name: 'a', data: { key } }))
  await fabric.settle(
    node.events.sendMany([...events, { name: 'a', id: 'later', data: { key: 519 } }]),
  )
  await fabric.advance(1_000)
  await fabric.restart(0)
  await fabric.advance(1_000)
  expect(await fabric.settle(fabric.node(0).job('mpreg.events', 'a~later').status())).toMatchObject(
    { attempts: 0 },
  )
})

it.each([0, 1])(
  'does not let a late cancellation reach the next run of the key on node %i',
  async (index) => {
    const { effectsOf, fabric, node } = await setUpEvents()
    const options = { on: keyed('said'), receives: 'said', cancelOn: 'left' }
    await fabric.settle(fabric.node(index).workflow('w', sleep, options).ready)
    const service = node.system(queueSystem)?.service ?? expect.unreachable()
    const call = service.call.bind(service)
    const repeats: (() => Promise<unknown>)[] = []
    service.call = (...request) => {
      if (request[0] === 'queue_job_cancel') repeats.push(() => call(...request))
      return call(...request)
    }
    for (const [n, name] of ['said', 'left', 'said'].entries()) await effectsOf(name, n)
    expect(await fabric.settle(Promise.allSettled(repeats.map((repeat) => repeat())))).toHaveLength(
      1,
    )
    expect(await fabric.settle(storedRuns(node, 'w'))).toMatchObject([
      { input: [2], isCancelled: false },
    ])
  },
)

it.each([0, 1])(
  'does not let a late signal reach the next run of the key on node %i',
  async (index) => {
    const { effectsOf, fabric, node } = await setUpEvents()
    const options = { on: keyed('said'), receives: ['said', 'typed'], cancelOn: 'left' }
    await fabric.settle(fabric.node(index).workflow('w', sleep, options).ready)
    await effectsOf('said')
    const service = node.system(queueSystem)?.service ?? expect.unreachable()
    const call = service.call.bind(service)
    const late: (() => Promise<unknown>)[] = []
    service.call = async (...request) => {
      if (request[0] !== 'queue_job_signal') return call(...request)
      service.call = call
      late.push(() => call(...request))
      await node.workflows.get('w', 'x').cancel()
      throw new Error('timed out')
    }
    expect(await effectsOf('typed', 1)).toMatchObject([{ effect: 'none' }])
    await effectsOf('said', 2)
    expect(await fabric.settle(Promise.allSettled(late.map((send) => send())))).toHaveLength(1)
    await effectsOf('typed', 3)
    expect(await fabric.settle(storedRuns(node, 'w'))).toMatchObject([{ signals: [2, 3] }])
  },
)

it.each(['closed', 'other'])(
  'loses no starting event to a run that is ending after %s',
  async (name) => {
    const { effectsOf, fabric, node } = await setUpEvents()
    const got: unknown[] = []
    async function work(run: RunContext) {
      const said = await run.waitFor('said', { timeoutMs: 1 })
      await run.step('note', () => said && got.push(said))
      await run.sleep('linger', 5_000).finally(() => run.sleep('clean up', 1_000))
    }
    const options = { on: ['opened', 'said'].map(keyed), receives: 'said', cancelOn: 'closed' }
    await fabric.settle(fabric.node(1).workflow('w', work, options).ready)
    await effectsOf('opened')
    await fabric.advance(1_000)
    await effectsOf(name)
    await fabric.settle(node.events.send('said', { key: 'x' }))
    await fabric.advance(20_000)
    expect(got).toEqual([{ key: 'x' }])
  },
)

it('does not return to the triggers of a crashed worker when its successor restarts', async () => {
  const { effectsOf, fabric, node } = await setUpEvents()
  await fabric.settle(fabric.node(1).workflow('first', sleep, { on: 'other' }).ready)
  fabric.crash(1)
  const next = node.workflow('first', sleep, { on: 'new' })
  await fabric.settle(next.ready.then(() => next.stop()))
  expect(await effectsOf('new')).toHaveLength(1)
  // The first worker is alive, so this was a rollback.
  await fabric.advance(11_000)
  expect(await effectsOf('new')).toEqual([])
})

it('keeps the triggers of all workers through an outage that outlasts their leases', async () => {
  const { effectsOf, fabric } = await setUpEvents()
  for (const on of ['old', 'new']) {
    await fabric.settle(fabric.node(1).workflow('first', () => {}, { on, onError() {} }).ready)
    await fabric.advance(5_000)
  }
  fabric.crash(0)
  await fabric.advance(90_000)
  await fabric.start(0)
  for (let count = 0; count < 30; count++) {
    for (const name of ['old', 'new']) expect(await effectsOf(name)).toHaveLength(1)
    await fabric.advance(2_000)
  }
})

it('gives up the events of a deleted workflow after ten minutes', async () => {
  const { fabric, node, send } = await setUpEvents(1)
  const on = ['a', { event: 'b', batch: { max: 2, maxMs: 5_000 } }]
  const worker = node.workflow('w', sleep, { on, queue: { maxSize: 1 } })
  await fabric.settle(worker.ready.then(() => worker.stop()))
  for (const name of 'aab') await send(name)
  await fabric.settle(node.call('queue_delete', 'workflow.w'))
  const failed = async () =>
    (await fabric.settle(node.jobs.list('mpreg.events', { state: 'failed' }))).jobs
  await fabric.advance(500_000)
  expect(await failed()).toEqual([])
  await fabric.advance(200_000)
  expect(await failed()).toHaveLength(2)
})

it('keeps the runs and batches of two nodes whose queues merge', async () => {
  const world = await simulated(1, true)
  onTestFinished(() => world.close())
  const nodes = [0, 1].map((index) => world.node(index) as Node)
  const on = [keyed('a'), { ...keyed('b'), batch: { max: 9, maxMs: 200_000 } }]
  async function play() {
    let n = 0
    const send = (name: string, index: number) =>
      nodes[index]?.events.send(name, { key: 'x', n: n++ })
    for (const [index, node] of nodes.entries()) {
      await node.workflow('w', sleep, { on, receives: 'c', onError() {} }).ready
      for (const name of 'abb') await send(name, index)
    }
    await world.meet()
    await pause(world.env, 30_000)
    await send('c', 1)
    await pause(world.env, 200_000)
    return storedRuns(nodes[0] as Node, 'w')
  }
  const runs = (await world.settle(play())).map(({ input, signals }) => `${input} ${signals}`)
  expect(runs.sort()).toEqual(['0 6', '1,2 6', '3 6', '4,5 6'])
})

it('shows the other effects of an event while its first workflow is down', async () => {
  const { fabric, node, send } = await setUpEvents()
  await fabric.settle(fabric.node(1).workflow('a', sleep, { on: 'made' }).ready)
  node.workflow('b', sleep, { on: 'made' })
  node.workflow('c', sleep, { on: { event: 'made', where: { n: 1 } } })
  await fabric.advance(1_000)
  fabric.crash(1)
  await send('made')
  await fabric.advance(1_000)
  const service = node.system(queueSystem)?.service ?? expect.unreachable()
  const { recent } = await fabric.settle(reportEvents(service, new Map(), { name: 'made' }))
  expect(recent).toMatchObject([
    {
      effects: [
        { workflow: 'c', effect: 'none' },
        { workflow: 'b', effect: 'started' },
      ],
      unfinished: [{ job_id: recent[0]?.job_id }],
    },
  ])
})
