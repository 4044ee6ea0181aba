import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import type { StepLimit } from '../../../src/index.ts'
import { sampled } from '../../support/sampled.ts'
import { setUp } from './sim-world.ts'

interface Task {
  readonly limit: StepLimit[]
  readonly ms: number
}

async function runAll(tasks: readonly Task[]) {
  const { fabric, node, pause, start } = await setUp()
  const attempts: (Task & { beganMs: number })[] = []
  let deliveries = 0
  const firstMs = fabric.nowMs
  node.workflow('ask', (run, task: Task) => {
    deliveries++
    const work = () => {
      attempts.push({ ...task, beganMs: fabric.nowMs - firstMs })
      return pause(task.ms)
    }
    return run.step('ask', work, { limit: task.limit })
  })
  const runs = await Promise.all(tasks.map((task) => start('ask', task)))
  await fabric.settle(Promise.all(runs.map((run) => run.result())))
  const tookMs = fabric.nowMs - firstMs
  fabric.close()
  return { attempts, deliveries, tookMs }
}

const LIMITS: StepLimit[] = [
  { name: 'a', concurrency: 1 },
  { name: 'b', concurrency: 1 },
  { name: 'c', concurrency: 2, perSecond: 3 },
  { name: 'd', perSecond: 2 },
]

it('keeps every limit, and never deadlocks, in whatever order the steps list them', async () => {
  const task = fc.record({
    limit: fc.shuffledSubarray(LIMITS, { minLength: 1 }),
    ms: fc.constantFrom(1, 300),
  })
  const holds = fc.property(fc.array(task, { minLength: 6, maxLength: 14 }), async (tasks) => {
    const { attempts, tookMs } = await runAll(tasks)
    expect(attempts).toHaveLength(tasks.length)
    // That is enough for one step at a time, and too little for a reservation to expire.
    expect(tookMs).toBeLessThan(1_100 * tasks.length)
    for (const { concurrency = 99, name, perSecond = 99 } of LIMITS) {
      const own = attempts.filter(({ limit }) => limit.some((one) => one.name === name))
      for (const { beganMs: at } of own) {
        const begun = own.filter(({ beganMs }) => beganMs <= at)
        expect(
          begun.filter(({ beganMs, ms }) => beganMs + ms > at + 0.001).length,
        ).toBeLessThanOrEqual(concurrency)
        expect(begun.filter(({ beganMs }) => beganMs + 1_000 > at).length).toBeLessThanOrEqual(
          perSecond,
        )
      }
    }
  })
  await fc.assert(holds, { numRuns: sampled(24) })
})

it("does not let one tenant's backlog take the provider's places, or wake again and again", async () => {
  const of = (name: string): Task => ({
    limit: [
      { name, concurrency: 2 },
      { name: 'model', concurrency: 3 },
    ],
    ms: 1_000,
  })
  const { attempts, deliveries, tookMs } = await runAll(
    ['acme', 'zeta'].flatMap((name) => Array(24).fill(of(name))),
  )
  expect(attempts.findIndex(({ limit }) => limit[0]?.name === 'zeta')).toBe(2)
  expect(tookMs).toBeLessThan(19_000)
  expect(deliveries).toBeLessThanOrEqual(3 * attempts.length)
})
