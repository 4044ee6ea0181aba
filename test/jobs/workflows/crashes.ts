/**
 * Disturbs one run at each of its storage operations in turn. Node 0 has the storage, and nodes 1
 * and 2 have workers.
 */
import { describe, expect, it } from 'vitest'
import type { RunContext } from '../../../src/index.ts'
import { createTestFabric, type TestFabric } from '../../../src/testing.ts'

const RESULT = ['booked', 3, 'page', 'approved', 'refunded']
const STEPS = ['book', 'left', 'right', 'ship', 'refund']
const VISIBILITY_SECONDS = 3

async function order(run: RunContext, note: (step: string, attempt: number) => void) {
  const step = <T>(name: string, work: (attempt: number) => T) =>
    run.step(
      name,
      ({ attempt }) => {
        note(name, attempt)
        return work(attempt)
      },
      { retries: 1, retryDelayMs: 200 },
    )
  const booked = await step('book', () => 'booked')
  const [left, right] = await Promise.all([
    step('left', () => 1),
    step('right', (attempt) => (attempt === 1 ? Promise.reject(new Error('busy')) : 2)),
  ])
  await run.sleep('rest', 500)
  const page = await run.job('page', 'pages', 'page')
  const approval = await run.waitFor('approval', { timeoutMs: 3_600_000 })
  const shipped = await step('ship', () => Promise.reject(new Error('no truck'))).catch(() =>
    step('refund', () => 'refunded'),
  )
  return [booked, left + right, page, approval, shipped]
}

/** `worker` is the node that last ran a step. */
type Fault = (fabric: TestFabric, worker: number, restart: (index: number) => void) => void

const FAULTS: Record<string, Fault> = {
  'the storage fails once': () => {
    throw new Error('the disk is busy')
  },
  'the node with the storage crashes': (_fabric, _worker, restart) => restart(0),
  'the worker crashes': (_fabric, worker, restart) => restart(worker),
  'the worker is presumed dead and returns': (fabric, worker) =>
    fabric.stall(worker, 2 * VISIBILITY_SECONDS * 1000),
}

/** @returns False if the run has ended before the operation with this number. */
async function disturb(fault: Fault, operation: number): Promise<boolean> {
  using fabric = await createTestFabric({
    nodes: 3,
    seed: operation,
    disks: true,
    settings: (index) => ({
      enableDefaultQueue: index === 0,
      ...(index === 0 && { persistenceConfig: { mode: 'memory' } }),
    }),
  })
  const log = new StepLog(fabric)
  let [worker, operations] = [1, 0]
  const down = new Set<number>()
  function work(index: number): Promise<void> {
    const node = fabric.node(index)
    const note = (step: string, attempt: number) => {
      worker = index
      log.note(index, step, attempt)
    }
    node.consume('pages', ({ payload }) => payload, { onError() {} })
    const queue = { defaultVisibilityTimeoutSeconds: VISIBILITY_SECONDS }
    return node.workflow('order', (run) => order(run, note), { queue, onError() {} }).ready
  }
  await fabric.until(() => fabric.converged(), 60_000)
  await fabric.settle(
    fabric.node(0).declareQueue('pages', { defaultVisibilityTimeoutSeconds: VISIBILITY_SECONDS }),
  )
  await fabric.settle(Promise.all([work(1), work(2)]))
  fabric.machine(0).onStorage = (method, args) => {
    if (fabric.state(0) === 'down') throw new Error('the process has ended')
    if (operations++ === operation)
      fault(fabric, worker, (index) => {
        down.add(index)
        fabric.crash(index)
      })
    log.observe(method, args)
  }
  const client = await fabric.client(0)
  let result: unknown
  void untilDone(fabric, async () => {
    const run = await client.workflows.start('order', null, { id: 'order-1' })
    await run.signal('approval', 'approved', { id: 'once' })
    result = await run.result().catch((error: unknown) => error)
  })
  while (result === undefined) {
    expect(await fabric.until(() => result !== undefined || down.size > 0, 120_000, 100)).toBe(true)
    for (const index of down) {
      down.delete(index)
      await fabric.start(index)
      if (index > 0) void work(index)
    }
  }
  const wasDisturbed = operations > operation
  fabric.machine(0).onStorage = undefined
  // A stalled worker returns within this time.
  await fabric.advance(3 * VISIBILITY_SECONDS * 1000)
  const { jobs } = await fabric.settle(client.jobs.list('pages'))
  const { signals } = (await fabric.settle(client.jobs.details('workflow.order', 'order-1'))) ?? {}
  expect({
    operation,
    result,
    repeats: log.repeats,
    pages: jobs.length,
    signals: signals?.length,
    ran: [...log.ran].sort(),
  }).toEqual({
    ...{ operation, result: RESULT, repeats: [], pages: 1, signals: 1 },
    ran: STEPS.toSorted(),
  })
  return wasDisturbed
}

/** Repeats the work of a sender, as an application would while the queue is unavailable. */
async function untilDone(fabric: TestFabric, work: () => Promise<void>): Promise<void> {
  for (;;) {
    try {
      return await work()
    } catch {
      const index = fabric.live[0] as number
      await new Promise<void>((resolve) => fabric.env(index).timers.after(500, resolve))
    }
  }
}

/** Compares the attempts that workers begin with those that the storage has been given. */
class StepLog {
  readonly #fabric: TestFabric
  /** When each attempt was stored, by its step and number. */
  readonly #storedMs = new Map<string, number>()
  readonly ran = new Set<string>()
  readonly repeats: string[] = []

  constructor(fabric: TestFabric) {
    this.#fabric = fabric
  }

  observe(method: string, [, changes]: readonly unknown[]): void {
    for (const [kind, , part, text] of method === 'change' ? (changes as string[][]) : [])
      if (kind === 'jobPart' && part?.startsWith('step/'))
        for (const { attempt, name } of JSON.parse(text as string))
          this.#storedMs.set(`${name} ${attempt}`, this.#fabric.nowMs)
  }

  note(worker: number, step: string, attempt: number): void {
    this.ran.add(step)
    if (this.#storedMs.has(`${step} ${attempt}`))
      this.repeats.push(`${step} ${attempt} on node ${worker} at ${this.#fabric.nowMs}`)
  }
}

/** @param stride 1 disturbs the run at every operation, and 10 at every tenth. */
export function crashPromises(stride: number): void {
  describe('a run has the same result, and repeats no stored step, at whichever storage operation', () => {
    it.each(Object.entries(FAULTS))('%s', { timeout: 600_000 }, async (_, fault) => {
      let operation = stride - 1
      while (await disturb(fault, operation)) operation += stride
      expect(operation).toBeGreaterThan(50)
    })
  })
}
