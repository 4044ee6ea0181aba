/** `skip` jumps over the time between the ticks of schedules, and runs each tick at its time. */
import { expect, it, onTestFinished } from 'vitest'
import { createTestFabric } from '../../../src/testing.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS

async function setUp(nodes: number) {
  const fabric = await createTestFabric({ nodes, seed: 1, settings: { enableDefaultQueue: true } })
  onTestFinished(() => fabric.close())
  await fabric.until(() => fabric.converged(), 60_000)
  const nowMs = () => fabric.env(0).clock.wall() * 1000
  return { fabric, node: fabric.node(nodes - 1), nowMs }
}

it.for([1, 2])('runs a nightly workflow and an hourly message on %i nodes', async (nodes) => {
  const { fabric, node, nowMs } = await setUp(nodes)
  const second = () => Math.floor(nowMs() / 1000) * 1000
  const [runsMs, messagesMs]: [number[], number[]] = [[], []]
  const worker = node.workflow('digest', (run) => run.step('write', () => runsMs.push(second())))
  await fabric.settle(worker.ready)
  await fabric.settle(node.workflows.schedule('digest', 'nightly', { cron: '0 2 * * *' }))
  await fabric.settle(node.declareQueue('checks'))
  node.consume('checks', () => messagesMs.push(second()))
  const client = await fabric.client(0)
  await fabric.until(() => fabric.converged(), 60_000)
  await fabric.settle(client.queues.schedule('checks', 'hourly', { cron: '30 * * * *' }))
  const startMs = nowMs()
  const ticks = (count: number, everyMs: number, offsetMs: number): number[] => {
    const first = Math.ceil((startMs - offsetMs) / everyMs)
    return Array.from({ length: count }, (_, n) => (first + n) * everyMs + offsetMs)
  }

  await fabric.skip(3 * DAY_MS)

  expect(runsMs).toEqual(ticks(3, DAY_MS, 2 * HOUR_MS))
  expect(messagesMs).toEqual(ticks(72, HOUR_MS, HOUR_MS / 2))
})

it('stops for a frequent schedule only a thousand times, so that a year still passes', async () => {
  const { fabric, node, nowMs } = await setUp(1)
  let messages = 0
  await fabric.settle(node.declareQueue('beats'))
  node.consume('beats', () => messages++)
  const client = await fabric.client(0)
  await fabric.settle(client.queues.schedule('beats', 'often', { cron: '*/2 * * * * *' }))
  const endMs = nowMs() + 365 * DAY_MS

  await fabric.skip(365 * DAY_MS)

  expect(nowMs()).toBeGreaterThanOrEqual(endMs)
  expect(messages).toBeGreaterThanOrEqual(1_000)
  expect(messages).toBeLessThan(1_010)
})
