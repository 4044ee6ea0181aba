/** Events that find their runs by a field of the starting event. */
import { expect, it } from 'vitest'
import type { RunContext } from '../../../src/index.ts'
import { sampleOf } from '../../support/sampled.ts'
import { STORED, setUp } from '../workflows/sim-world.ts'
import { checkMatches } from './match-streams.ts'

const on = { event: 'placed', key: 'order' }
const cancelOn = { event: 'left', match: 'user' }
const receives = { event: 'moved', match: 'user' }
const wait = (run: RunContext) => run.sleep('wait', 86_400_000)

async function shop() {
  const world = await setUp()
  const { fabric, node } = world
  async function send(...events: [name: string, data: object][]) {
    const sent = await fabric.settle(
      node.events.sendMany(events.map(([name, data]) => ({ name, data }))),
    )
    await fabric.advance(15_000)
    return sent
  }
  async function states() {
    const { runs } = await fabric.settle(node.workflows.list())
    return runs.map(({ eventKey = '-', state }) => `${eventKey} ${state}`).sort()
  }
  return { ...world, send, states }
}

it.each(sampleOf([1, 2, 3, 4, 5, 6]))(
  'each run gets its events in the order of their sends (%i)',
  async (seed) => {
    const { fabric, node, pause } = await setUp(seed === 1 ? STORED : {})
    await fabric.settle(checkMatches([node], seed, seed % 2 === 0 ? pause : undefined))
  },
)

it("cancels a user's earlier orders, and neither a later one nor one with that number", async () => {
  const { fabric, node, send, states } = await shop()
  node.workflow('order', wait, { on, cancelOn })
  const sent = await send(
    ['placed', { order: 6 }],
    ['placed', { order: 7, user: 1 }],
    ['placed', { order: 8, user: 7 }],
    ['left', { user: 7 }],
    ['placed', { order: 9, user: 7 }],
    ['left', { user: 2 }],
  )
  expect(await states()).toEqual(['6 suspended', '7 suspended', '8 cancelled', '9 suspended'])
  const effects = await fabric.settle(Promise.all(sent.slice(3).map((one) => one.effects())))
  expect(effects).toMatchObject([
    [{ effect: 'cancelled' }],
    [{ effect: 'started' }],
    [{ effect: 'none' }],
  ])
})

it('spares a later run also if a match of another value was applied in between', async () => {
  const { node, send, states } = await shop()
  node.workflow('order', wait, { on, cancelOn, receives })
  const placed = (user: number): [string, object] => ['placed', { order: 1, user }]
  // The first events of user 2 keep their last one from finding its keys for a while.
  const delay = Array.from({ length: 10 }, (): [string, object] => ['moved', { user: 2 }])
  await send(
    placed(1),
    ...delay,
    ['left', { user: 2 }],
    ['moved', { user: 1 }],
    placed(1),
    placed(2),
  )
  expect(await states()).toEqual(Array(3).fill('1 suspended'))
})

it('reaches the other keys while one of them cannot start its run, and that one later', async () => {
  const { fabric, node, send, states } = await shop()
  node.workflow('order', wait, {
    on: { ...on, fairKey: 'shop' },
    cancelOn,
    queue: { maxSizePerKey: 1 },
  })
  await send(['placed', { order: 1, user: 1, shop: 'a' }])
  await fabric.settle(node.call('queue_pause', 'workflow.order'))
  await send(['placed', { order: 2, user: 2, shop: 'full' }])
  await send(
    ['placed', { order: 3, user: 1, shop: 'full' }],
    ['left', { user: 1 }],
    ['placed', { order: 4, user: 1, shop: 'b' }],
  )
  expect(await states()).toEqual(['1 waiting', '2 waiting', '4 waiting'])
  await fabric.settle(node.call('queue_resume', 'workflow.order'))
  await fabric.advance(30_000)
  expect(await states()).toEqual(['1 cancelled', '2 suspended', '3 cancelled', '4 suspended'])
})

it('discards and signals only the matching events that a batch has collected before', async () => {
  const { node, send } = await shop()
  const got: string[] = []
  node.workflow(
    'order',
    async (run, all: { n: number }[]) => {
      const moved = await run.waitFor('moved', { timeoutMs: 1_000 })
      got.push(`${all.map(({ n }) => n)}${moved ? ' moved' : ''}`)
    },
    { on: { ...on, batch: { max: 100, maxMs: 5_000 } }, cancelOn, receives },
  )
  const placed = (n: number, user: number): [string, object] => ['placed', { order: 1, n, user }]
  await send(
    placed(1, 2),
    placed(2, 1),
    placed(3, 1),
    ['left', { user: 1 }],
    placed(4, 1),
    placed(5, 1),
    placed(6, 2),
    ['moved', { user: 2 }],
  )
  expect(got.sort()).toEqual(['1,6 moved', '4,5'])
})

it('follows a run that continues, and does not reach its children', async () => {
  const { node, send, states } = await shop()
  const tags: unknown[] = []
  node.workflow(
    'order',
    async (run, input) => {
      tags.push(run.tags)
      if (typeof input === 'object') return run.continueAsNew('next')
      return input === 'child'
        ? wait(run)
        : run.child('child', 'order', 'child', { detached: true })
    },
    { on, cancelOn },
  )
  await send(['placed', { order: 1, user: 1 }])
  await send(['left', { user: 1 }])
  expect(await states()).toEqual(['- suspended', '1 cancelled'])
  expect([...new Set(tags)]).toEqual([undefined])
})

it("does not match the next run of a key with its predecessor's value", async () => {
  const { node, send, states } = await shop()
  node.workflow('order', wait, { on, receives: 'placed', cancelOn })
  await send(
    ['placed', { order: 1, user: 1 }],
    ['left', { user: 1 }],
    ['placed', { order: 1, user: 2 }],
  )
  await send(['left', { user: 1 }])
  expect(await states()).toEqual(['1 suspended'])
  await send(['left', { user: 2 }])
  expect(await states()).toEqual(['1 cancelled'])
})

it('is kept for the retry of a run that has failed', async () => {
  const { fabric, node, send, states } = await shop()
  let isDown = true
  const save = () => (isDown ? Promise.reject(new Error('down')) : undefined)
  node.workflow(
    'order',
    (run) => run.step('save', save, { retries: 0 }).then(() => run.waitFor('moved')),
    { on, cancelOn, receives, onError() {} },
  )
  for (const n of [1, 2, 3]) await send(['placed', { order: n, user: n }])
  await send(['left', { user: 1 }], ['moved', { user: 2 }])
  isDown = false
  for (const { id } of (await fabric.settle(node.workflows.list())).runs)
    await fabric.settle(node.workflows.get('order', id).retry())
  await fabric.advance(5_000)
  expect(await states()).toEqual(['1 cancelled', '2 completed', '3 suspended'])
})

it('reaches a failed run whose id has gone to a run with another value', async () => {
  const { fabric, node, send } = await shop()
  node.workflow(
    'order',
    (run, { user }: { user: number }) =>
      user === 1 ? Promise.reject(new Error('down')) : wait(run),
    { on, receives: ['placed', receives], onError() {} },
  )
  for (const user of [1, 2]) await send(['placed', { order: 1, user }])
  const sent = await send(['moved', { user: 1 }], ['moved', { user: 2 }])
  expect(await fabric.settle(Promise.all(sent.map((one) => one.effects())))).toMatchObject([
    [{ effect: 'signalled', runId: expect.stringContaining('kept') }],
    [{ effect: 'signalled', runId: '1' }],
  ])
})
