/** What the write that completes a run decides, for every kind of storage. */
import { expect, it } from 'vitest'
import type { RunContext } from '../../../src/index.ts'
import { define, sender } from './flows.ts'

const TIMED_OUT = { name: 'JobCancelledError', details: { timedOut: true } }
const TIMEOUT_MS = 1_000

/** The nodes share this process, so none of their timers can notice the deadline meanwhile. */
function blockPastDeadline(): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, TIMEOUT_MS + 20)
}

/** Defines a workflow that calls `last` once, between its last step and its return. */
async function booking(last: (run: RunContext) => unknown) {
  const done: string[] = []
  let isFirst = true
  const flow = await define(async (run) => {
    try {
      await run.step('book', () => void done.push('book'))
      if (isFirst) await last(run)
      isFirst = false
      return 'booked'
    } catch (error) {
      await run.step('undo', () => void done.push('undo'))
      throw error
    }
  })
  return { ...flow, done }
}

export function completionPromises(): void {
  it('is refused after a late cancel, so that the run cleans up', async () => {
    const answers: boolean[] = []
    const flow = await booking(async ({ id }) => {
      answers.push(await sender.workflows.get(flow.name, id).cancel())
    })
    const run = await flow.start()
    await run.result().catch(() => {})
    expect([answers, (await run.status()).state, flow.done]).toEqual([
      [true],
      'cancelled',
      ['book', 'undo'],
    ])
  })

  it('agrees with the answer of a cancel that races it', async () => {
    const cancels = new Map<string, Promise<boolean>>()
    const { name, start } = await define(async (run, turns: number) => {
      await run.step('work', () => {})
      if (!cancels.has(run.id)) cancels.set(run.id, sender.workflows.get(name, run.id).cancel())
      for (let turn = 0; turn < turns; turn++) await new Promise(setImmediate)
    })
    for (let round = 0; round < 40; round++) {
      const run = await start(Math.floor(1.2 ** round) - 1)
      await run.result().catch(() => {})
      const state = (await cancels.get(run.id)) ? 'cancelled' : 'completed'
      expect(await run.status()).toMatchObject({ state })
    }
  })

  it('is refused after the deadline', async () => {
    const { done, name } = await booking(blockPastDeadline)
    const run = await sender.workflows.start(name, null, { timeoutMs: TIMEOUT_MS })
    await expect(run.result()).rejects.toMatchObject(TIMED_OUT)
    if (done.includes('book')) expect(done).toContain('undo')
  })

  it('follows no late step', async () => {
    const begunMs: number[] = []
    const { name } = await define(async (run) => {
      for (let n = 0; ; n++) await run.step(`${n}`, () => void begunMs.push(Date.now()))
    })
    const run = await sender.workflows.start(name, null, { timeoutMs: 150 })
    const deadlineMs = Date.now() + 150
    await expect(run.result()).rejects.toMatchObject(TIMED_OUT)
    // The process may be preempted between the worker's check and the first line of one step.
    expect(begunMs.filter((ms) => ms > deadlineMs).length).toBeLessThanOrEqual(1)
  })
}
