/** Floods of events, and restarts, in virtual time. */
import { expect, it, onTestFinished } from 'vitest'
import { createTestFabric } from '../../../src/testing.ts'
import { checkFlood } from './floods.ts'
import { DAY } from './model.ts'

async function setUp({ isDurable = false } = {}) {
  const storage = isDurable && { persistenceConfig: { mode: 'memory' as const } }
  const settings = { monitoringEnabled: false, ...storage } as const
  const fabric = await createTestFabric({ nodes: 1, seed: 1, disks: true, settings })
  onTestFinished(() => fabric.close())
  async function restart(): Promise<void> {
    await fabric.stopping(0)
    await fabric.starting(0)
  }
  return { fabric, restart }
}

it('lets other workflows and tenants pass a flood over many keys', async () => {
  const { fabric } = await setUp()
  const { timers } = fabric.env(0)
  const pause = () => new Promise<void>((resolve) => timers.after(50, resolve))
  await fabric.settle(checkFlood(fabric.node(0), { pause }))
})

it('keeps an event behind the flooded events of its key after a restart', async () => {
  const { fabric, restart } = await setUp({ isDurable: true })
  const event = (n: number) => ({ name: 'a', id: `${n}`, data: { key: Math.min(n, 1_599) } })
  async function play() {
    await fabric.node(0).workflow('w', () => {}, { on: { event: 'a', key: 'key' } }).ready
    await fabric.node(0).call('queue_pause', 'mpreg.events')
    for (const at of [0, 800])
      await fabric.node(0).events.sendMany(Array.from({ length: 800 }, (_, n) => event(at + n)))
    await restart()
    await fabric.node(0).events.sendMany([event(1_600), event(-1)])
    return fabric.node(0).call('queue_peek', 'mpreg.events', 50)
  }
  const ids = ((await fabric.settle(play())) as { message_id: string }[]).map(
    (one) => one.message_id,
  )
  expect(ids).toContain('a~-1')
  expect(ids).not.toContain('a~1600')
})

it('orders the debounces of a key although the clock stands still across a restart', async () => {
  const { fabric, restart } = await setUp({ isDurable: true })
  const got: number[] = []
  const on = { event: 'a', key: 'key', debounce: { quietMs: 5_000, maxMs: DAY } }
  async function deployAndSend(...all: number[]): Promise<void> {
    const node = fabric.node(0)
    await node.workflow('w', (_: unknown, { n }: { n: number }) => got.push(n), { on }).ready
    for (const n of all)
      await (await node.events.send('a', { key: 1, n }, { tags: { by: `${n}` } })).effects()
  }
  await fabric.settle(
    deployAndSend(1, 2, 3)
      .then(restart)
      .then(() => deployAndSend(4)),
  )
  await fabric.advance(10_000)
  expect(got).toEqual([1, 2, 3, 4])
})

it('waits only once for the cleanups of a workflow without a worker', async () => {
  const { fabric } = await setUp()
  const [node, { clock }, tags] = [fabric.node(0), fabric.env(0), { tenant: 'acme' }]
  const worker = node.workflow('w', () => {}, { on: 'a' })
  await fabric.settle(worker.ready.then(() => worker.stop()))
  for (const length of [1_000, 1])
    await fabric.settle(node.events.sendMany(Array(length).fill({ name: 'a', data: 1, tags })))
  await fabric.advance(1_000)
  const beganMs = clock.monotonic()
  const erased = await fabric.settle(node.erase({ tags }, { cleanupMs: 100 }))
  expect(erased).toMatchObject({ runs: 1_001, jobs: 1_001, unfinishedCleanups: 1_001 })
  expect(Math.floor((clock.monotonic() - beganMs + 1) / 100)).toBe(1)
})
