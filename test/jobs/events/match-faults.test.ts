/** The option `match` with debounces, erasures and crashes. */
import { expect, it, onTestFinished, vi } from 'vitest'
import type { RunContext, TriggerOptions } from '../../../src/index.ts'
import { LocalJobs } from '../../../src/jobs/server/engines/local/jobs/local-jobs.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { STORED } from '../workflows/sim-world.ts'
import { storedRuns } from './judge.ts'
import { DAY } from './model.ts'

const keyed = { event: 'placed', key: 'key' }
const debounced = { ...keyed, debounce: { quietMs: 5_000, maxMs: 6_000 } }
const matches = {
  receives: { event: 'moved', match: 'user' },
  cancelOn: { event: 'left', match: 'user' },
}
const sleep = (run: RunContext) => run.sleep('wait', DAY)

async function shop(on: TriggerOptions['on']) {
  const fabric = await createTestFabric({ nodes: 1, seed: 1, disks: true, settings: STORED })
  onTestFinished(() => fabric.close())
  const define = () => fabric.settle(fabric.node(0).workflow('w', sleep, { on, ...matches }).ready)
  await define()
  let n = 0
  /** Each event is written as its name, its user and its key. They are numbered from 0. */
  function send(...lines: string[]) {
    const events = lines.map((line) => {
      const [name = '', user = '', key = 'x'] = line.split(' ')
      return { name, data: { key, n: n++, user }, tags: { user } }
    })
    return fabric.settle(fabric.node(0).events.sendMany(events))
  }
  const queue = (verb: string) =>
    fabric.settle(fabric.node(0).call(`queue_${verb}`, 'mpreg.events'))
  async function runs() {
    await fabric.advance(30_000)
    const all = await fabric.settle(storedRuns(fabric.node(0), 'w'))
    return all.map((run) => `${run.input}:${run.isCancelled ? 'cancelled' : run.signals}`).sort()
  }
  return { define, fabric, queue, runs, send }
}

it('discards and signals only the earlier debounces of its value', async () => {
  const { runs, send } = await shop(debounced)
  await send(
    'placed ada',
    'placed bob',
    'moved ada',
    'left ada',
    'placed ada',
    'moved bob',
    'placed bob',
  )
  expect(await runs()).toEqual(['4:', '6:5'])
})

it.each([
  ['ada', '1:'],
  ['bob', '2:'],
])('starts no run for %s if the debounces become due behind the match', async (user, other) => {
  const { fabric, queue, runs, send } = await shop(debounced)
  await send('placed ada')
  await fabric.advance(4_000)
  await send('placed bob', 'placed ada')
  await fabric.advance(100)
  await queue('pause')
  await send(`moved ${user}`, `moved ${user}`, `left ${user}`)
  await fabric.advance(3_000)
  await queue('resume')
  expect(await runs()).toEqual([other])
})

it('is erased with its copies, and then neither reaches nor delays a later run', async () => {
  const { fabric, queue, runs, send } = await shop(keyed)
  const [node, tags] = [fabric.node(0), { user: 'ada' }]
  await send('placed ada', 'placed bob', 'moved ada')
  expect(await runs()).toEqual(['0:2', '1:'])
  await queue('pause')
  await send('left ada', 'moved bob')
  await fabric.settle(node.erase({ tags }))
  const { jobs } = await fabric.settle(node.jobs.list('mpreg.events'))
  expect(new Set(jobs.map((job) => job.tags?.user))).toEqual(new Set(['bob']))
  await queue('resume')
  await send('placed ada', 'moved ada')
  expect(await runs()).toEqual(['1:4', '5:6'])
})

it.each([1, 2, 3, 4, 5, 6, 7, 8, 9])('takes effect once after a crash at write %i', async (at) => {
  const { define, fabric, queue, runs, send } = await shop(keyed)
  await queue('pause')
  await send(
    'placed ada',
    'placed bob',
    'placed ada y',
    'moved ada',
    'left bob',
    'placed bob',
    'placed ada',
    'moved ada',
  )
  const { addParts } = LocalJobs.prototype
  let writes = 0
  using _ = vi.spyOn(LocalJobs.prototype, 'addParts').mockImplementation(function (
    this: LocalJobs,
    parts,
    claim,
  ) {
    const isLast = parts[0]?.name.startsWith('match/') && ++writes === at
    return isLast ? new Promise<void>(() => {}) : addParts.call(this, parts, claim)
  })
  await queue('resume')
  await fabric.until(() => writes >= at, 60_000)
  fabric.crash(0)
  await fabric.start(0)
  await define()
  expect(await runs()).toEqual(['0:3,7', '1:cancelled', '2:3,7', '5:', '6:7'])
})
