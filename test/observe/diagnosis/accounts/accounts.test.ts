/**
 * Tests that a cause must account for its effect, on simulated nodes that judge each other's work.
 */

import { describe, expect, it } from 'vitest'
import { type Client, connectWith } from '../../../../src/client.ts'
import type { WorkTable } from '../../../../src/core/telemetry/index.ts'
import { createFabric } from '../../../../src/tools/sim/index.ts'
import { sampleOf } from '../../../support/sampled.ts'
import { runPlanted } from './planted.ts'

/** Node 0 has the queues and the client. Nodes 1 and 2 do the work. */
async function application() {
  const program = { program: 'load', pid: 1, host: 'host' }
  const fabric = await createFabric<Client>(
    { connect: (dial, options) => connectWith(dial, { ...options, program }) },
    {
      ...{ nodes: 3, seed: 1, monitored: true, network: { codecSample: 0 } },
      settings: (index) => ({ name: `app-${index}`, enableDefaultQueue: index === 0 }),
    },
  )
  await fabric.until(() => fabric.converged(), 20_000, 500)
  const sleep = (ms: number) => new Promise<void>((end) => fabric.env(0).timers.after(ms, end))
  return {
    fabric,
    sleep,
    client: await fabric.client(0),
    [Symbol.dispose]: () => fabric.close(),
    /** Does the work twice a second. */
    async run(seconds: number, work: () => Promise<unknown> = async () => {}) {
      for (let step = 0; step < 2 * seconds; step++) {
        work().catch(() => {})
        await fabric.advance(500)
      }
    },
    warnings: () => fabric.problems(0).filter(({ severity }) => severity !== 'info'),
  }
}

describe('the first problem', () => {
  it('says that each run has more steps, and lists their traffic below it', async () => {
    using app = await application()
    const { client, fabric, run, sleep, warnings } = app
    let turns = 2
    const node = fabric.node(1)
    const worker = node.workflow(
      'assistant',
      async (flow) => {
        for (let turn = 0; turn < turns; turn++)
          await flow.step(`model-${turn}`, () => node.measure('the-model', () => sleep(400)))
      },
      { concurrency: 50 },
    )
    await fabric.settle(worker.ready)
    const start = () => client.workflows.start('assistant', null)
    await run(80, start)
    turns = 10
    await run(70, start)
    expect(warnings().map(({ summary }) => summary)).toEqual([
      expect.stringMatching(/in more attempts of step 'model-\*'.*: each has 10, up from 2\./),
    ])
    expect(fabric.problems(0)).toHaveLength(1)
  })

  it('does not blame a dependency whose failures the function ignores', async () => {
    using app = await application()
    const { client, fabric, run, sleep, warnings } = app
    let [calls, isBroken] = [0, false]
    const report = () => sleep(5).then(() => (isBroken ? Promise.reject(new Error('down')) : 1))
    fabric.register(1, 'checkout', async () => {
      await fabric
        .node(1)
        .measure('analytics', report)
        .catch(() => {})
      if (isBroken && calls++ % 3 === 0) throw new TypeError('the cart is undefined')
    })
    await run(80, () => client.call('checkout'))
    isBroken = true
    await run(70, () => client.call('checkout'))
    expect(warnings().map(({ subject }) => subject)).toEqual(['checkout', 'analytics'])
  })

  it('is the failing function that used to send the signal for which runs wait', async () => {
    using app = await application()
    const { client, fabric, run, sleep, warnings } = app
    const node = fabric.node(1)
    let isBroken = false
    await fabric.settle(node.workflow('purchase', (flow) => flow.waitFor('paid')).ready)
    node.register('confirm', async (id: string) => {
      if (isBroken) throw new Error('wrong signature')
      await node.workflows.get('purchase', id).signal('paid', true)
    })
    async function buy() {
      const { id } = await client.workflows.start('purchase', null)
      await sleep(1_000).then(() => client.call('confirm', id))
    }
    await run(90, buy)
    isBroken = true
    await run(90, buy)
    expect(warnings()).toMatchObject([{ subject: 'confirm' }])
    expect(warnings()[0]?.consequences.map(({ code }) => code)).toContain('work_stuck')
  })

  it('names the application that has left, and not a node that was lost before', async () => {
    using app = await application()
    const { client, fabric, run, sleep } = app
    for (const name of ['price', 'stock']) fabric.register(1, name, () => sleep(5))
    const both = () => Promise.all([client.call('price'), client.call('stock')])
    await run(30, both)
    fabric.crash(2)
    await run(90, both)
    await run(70)
    const stops = fabric.problems(0).filter(({ code }) => code === 'work_stopped')
    expect(stops).toMatchObject([
      {
        summary: expect.stringMatching(
          /^The traffic from load has stopped, for all of price, stock/,
        ),
      },
    ])
  })
})

it('lists no warning when consumers have worked off a batch', async () => {
  using app = await application()
  const { client, fabric, sleep, warnings } = app
  const node = fabric.node(1)
  fabric.register(2, 'render', () => sleep(400))
  const digest = node.workflow('digest', (flow) => flow.step('send', () => node.call('render')), {
    concurrency: 1,
  })
  await fabric.settle(digest.ready)
  for (let sent = 0; sent < 250; sent++) void client.workflows.start('digest', null)
  for (let seconds = 0; seconds < 200; seconds += 10) {
    await fabric.advance(10_000)
    expect(warnings().filter(({ code }) => code === 'work_stopped')).toEqual([])
  }
})

it('reports a step that a release has dropped, but not one that it has renamed', async () => {
  using app = await application()
  const { client, fabric, run, warnings } = app
  const node = fabric.node(1)
  const steps = { renames: ['save'], drops: ['save'] }
  const names = ['renames', 'drops'] as const
  for (const name of names) {
    const worker = node.workflow(name, async (flow) => {
      for (const step of steps[name]) await flow.step(step, () => 1)
    })
    await fabric.settle(worker.ready)
  }
  const start = () => Promise.all(names.map((name) => client.workflows.start(name, null)))
  await run(80, start)
  const table = node.debugWork() as WorkTable
  table.changed({ kind: 'release', summary: 'r2 started', labels: { release: 'r2' } })
  Object.assign(steps, { renames: ['store'], drops: [] })
  await run(60, start)
  expect(warnings()).toMatchObject([{ subject: 'drops/save', consequences: [] }])
})

it.each(sampleOf([2, 3, 8, 24, 36]))(
  'names the fault in a generated application: seed %i',
  (seed) => {
    expect(runPlanted(seed)).toMatchObject({ isFirst: true, falseCause: undefined })
  },
)
