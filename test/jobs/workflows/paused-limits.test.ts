/** Tests what happens during the pause of a limit, and at its end. */
import { describe, expect, it } from 'vitest'
import type { RunContext, Step, StepLimit, StepOptions } from '../../../src/index.ts'
import { setUp } from './sim-world.ts'

const refusal = (ms: number) => ({ status: 503, headers: { 'retry-after-ms': `${ms}` } })

describe('the end of a pause', () => {
  /** Returns when each of 200 waiting steps began, counted from the end of the pause. */
  async function resumed(pauseMs: number, isEndedEarly = false): Promise<number[]> {
    const { fabric, node, start } = await setUp()
    const limit = { name: 'model', concurrency: 1_000 }
    const begunMs: number[] = []
    let endMs = 0
    const refuse = () => {
      endMs = fabric.nowMs + pauseMs
      throw refusal(pauseMs)
    }
    node.workflow('a', async (run) => {
      await run.step('refused', refuse, { limit, retries: 0 }).catch(() => {})
      const ask = () => begunMs.push(fabric.nowMs - endMs)
      await Promise.all(Array.from({ length: 200 }, (_, at) => run.step(`${at}`, ask, { limit })))
    })
    const run = await start('a')
    if (isEndedEarly) {
      await fabric.advance(5_000)
      endMs = fabric.nowMs
      await fabric.call(0, 'queue_limit_resume', 'model')
    }
    await fabric.settle(run.result(), 60_000)
    return begunMs
  }

  it.each([
    { pauseMs: 20_000, periodMs: 1_000, isEndedEarly: false },
    { pauseMs: 600_000, periodMs: 1_000, isEndedEarly: true },
    { pauseMs: 200, periodMs: 200, isEndedEarly: false },
  ])('lets ten steps begin, and then twice as many in each period (%j)', async (given) => {
    const begunMs = await resumed(given.pauseMs, given.isEndedEarly)
    const until = (periods: number) =>
      begunMs.filter((ms) => ms < (periods + 0.05) * given.periodMs).length
    expect([0, 1, 2, 3, 4, 5].map(until)).toEqual([1, 11, 31, 71, 151, 200])
  })
})

describe('the cleanup of a cancelled run', () => {
  /** Starts runs whose default limit is then paused for ten minutes, and cancels them. */
  async function cancelled(
    limit: StepLimit,
    count: number,
    { own, refusesFirst }: { own?: StepOptions; refusesFirst?: boolean } = {},
  ) {
    const { fabric, node, pause, start } = await setUp()
    const begunMs: number[] = []
    const seen = { asked: 0, running: 0, runningMax: 0 }
    const ask = () => Promise.reject(refusal(600_000)).finally(() => seen.asked++)
    async function release({ attempt }: Step): Promise<void> {
      begunMs.push(fabric.nowMs - cancelledMs)
      if (refusesFirst && attempt === 1) throw refusal(20_000)
      seen.runningMax = Math.max(seen.runningMax, ++seen.running)
      await pause(100)
      seen.running--
    }
    const define = (run: RunContext) =>
      run.step('ask', ask).finally(() => run.shield((run) => run.step('release', release, own)))
    node.workflow('a', define, { concurrency: 200, steps: { limit } })
    await start('a')
    await fabric.advance(2_000)
    // These runs keep waiting, and fill more than the first page of the line.
    for (let at = 0; at < 120; at++) await start('a')
    const runs: Awaited<ReturnType<typeof start>>[] = []
    for (let at = 0; at < count; at++) runs.push(await start('a'))
    await fabric.advance(5_000)
    const cancelledMs = fabric.nowMs
    await fabric.settle(Promise.all(runs.map((run) => run.cancel())))
    await fabric.advance(30_000)
    expect(seen.asked).toBe(1)
    return { begunMs, ...seen }
  }

  it.each([{}, { concurrency: 5 }, { perSecond: 5 }])(
    'does not wait for the pause of a default limit with %j',
    async (numbers) => {
      const { begunMs } = await cancelled({ name: 'model', ...numbers }, 1)
      expect(begunMs.map((ms) => ms < 100)).toEqual([true])
    },
  )

  it('obeys the concurrency of that limit', async () => {
    const { begunMs, runningMax } = await cancelled({ name: 'model', concurrency: 2 }, 130)
    expect([begunMs.length, runningMax]).toEqual([130, 2])
  })

  it('obeys the rate of that limit', async () => {
    const { begunMs } = await cancelled({ name: 'model', perSecond: 2 }, 6)
    expect(begunMs.map((ms) => Math.floor(ms / 1000))).toEqual([0, 0, 1, 1, 2, 2])
  })

  it('waits if it is told to wait itself', async () => {
    const limit = { name: 'model', concurrency: 2 }
    const { begunMs } = await cancelled(limit, 1, { refusesFirst: true })
    expect(begunMs.map((ms) => ms >= 20_000)).toEqual([false, true])
  })

  it('waits for the pause of a limit that its step names', async () => {
    const limit = { name: 'model', concurrency: 2 }
    expect((await cancelled(limit, 1, { own: { limit } })).begunMs).toEqual([])
  })
})
