/** A local queue orders matches as it has stored them, whatever its clock says. */
import { describe, expect, it, onTestFinished } from 'vitest'
import type { RunContext } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { STORED } from '../workflows/sim-world.ts'
import { storedRuns } from './judge.ts'
import { DAY } from './model.ts'

const TRIGGERS = {
  on: { event: 'placed', key: 'key' },
  receives: { event: 'moved', match: 'user' },
}
const sleep = (run: RunContext) => run.sleep('wait', DAY)
const data = (n: number) => ({ key: 'x', n, user: 'ada' })

async function pausedShop(disks: boolean) {
  const settings = disks ? STORED : {}
  const fabric = await createTestFabric({ nodes: 1, seed: 1, disks, settings })
  onTestFinished(() => fabric.close())
  const define = () => fabric.settle(fabric.node(0).workflow('w', sleep, TRIGGERS).ready)
  await define()
  await fabric.settle(fabric.node(0).call('queue_pause', 'mpreg.events'))
  const send = (name: string, n: number) => fabric.settle(fabric.node(0).events.send(name, data(n)))
  async function runs() {
    await fabric.settle(fabric.node(0).call('queue_resume', 'mpreg.events'))
    await fabric.advance(15_000)
    const all = await fabric.settle(storedRuns(fabric.node(0), 'w'))
    return all.map((run) => `${run.input}:${run.signals}`).sort()
  }
  return { define, fabric, runs, send }
}

describe.each([
  ['memory', false],
  ['SQLite', true],
])('a match in %s', (_, disks) => {
  it.each([1, 2])('reaches only earlier runs if the clock goes back at event %i', async (at) => {
    const { fabric, runs, send } = await pausedShop(disks)
    for (const [n, name] of ['placed', 'moved', 'placed'].entries()) {
      if (n === at) fabric.skew(0, -60)
      await send(name, n)
    }
    expect(await runs()).toEqual(['0:1', '2:'])
  })

  it('reaches its run if another call of the same instant is stored first', async () => {
    const { fabric, runs } = await pausedShop(disks)
    const { events } = fabric.node(0)
    const slow = events.sendMany(['placed', 'moved'].map((name, n) => ({ name, data: data(n) })))
    await fabric.settle(Promise.all([slow, events.send('placed', data(2))]))
    expect(await runs()).toContain('0:1')
  })
})

it('keeps the order if the clock goes back while the node is down', async () => {
  const { define, fabric, runs, send } = await pausedShop(true)
  for (const [n, name] of ['placed', 'moved'].entries()) {
    await send(name, n)
    fabric.crash(0)
    fabric.skew(0, -60 * (n + 1))
    await fabric.start(0)
    await define()
  }
  await send('placed', 2)
  expect(await runs()).toEqual(['0:1', '2:'])
})
