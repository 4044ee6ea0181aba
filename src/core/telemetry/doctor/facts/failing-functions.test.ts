import { describe, expect, it } from 'vitest'
import { observedTable } from '../../../../../test/support/observed-table.ts'
import { createVirtualEnv } from '../../../base/index.ts'
import { FailingFunctions, isFailing } from './failing-functions.ts'

function setUp() {
  const env = createVirtualEnv({ seed: 1 })
  const table = observedTable(env)
  const calls = table.recent('call')
  const watch = new FailingFunctions(env.clock, calls)
  /** Calls, one a second, and whether they succeed. */
  const call = async (times: number, isWell: boolean, ...callers: string[]) => {
    for (let time = 0; time < times; time++) {
      await env.advance(1_000)
      for (const program of callers.length > 0 ? callers : ['shop']) {
        const meter = table.meter('call', 'pay', { program })
        const error = `Error: no ${time}`
        if (isWell) meter.done(1)
        else {
          meter.note({ error, at: env.clock.wall(), atMs: env.clock.monotonic() })
          meter.failed(error, 1)
        }
      }
    }
  }
  const isWell = () => watch.list().every((one) => !isFailing(one, env.clock.wall()))
  return { env, calls, watch, call, isWell, table }
}

describe('a function that throws', () => {
  it('is counted with its calls, from the first failure on', async () => {
    const { call, isWell, watch } = setUp()
    await call(500, true)
    await call(12, false)
    expect(watch.list()).toMatchObject([
      { name: 'pay', calls: 12, failed: 12, callers: 1, callers_failed: 1, error: 'Error: no 11' },
    ])
    expect(isWell()).toBe(false)
  })

  it('has not recovered because some earlier calls failed through their callers', async () => {
    const { call, table, watch } = setUp()
    await call(3, false)
    table.meter('call', 'pay', { program: 'shop' }).allFailed(3, 'not found')
    await call(3, false)
    expect(watch.list()).toMatchObject([{ failed: 6, calls_since: 0 }])
  })

  it.each([33, 64, 140, 400])('is counted exactly with %i callers', async (callers) => {
    const { call, isWell, watch } = setUp()
    for (let round = 0; round < 25; round++)
      await call(1, false, ...Array.from({ length: callers }, (_, index) => `shop-${index}`))
    expect(watch.list()).toMatchObject([{ calls: 25 * callers, failed: 25 * callers }])
    expect(isWell()).toBe(false)
  })

  it('keeps its successes on a node with more functions than the table reports', async () => {
    const { call, isWell, table, watch } = setUp()
    const amongBusyOnes = async (times: number, succeeds: boolean) => {
      for (let time = 0; time < times; time++) {
        await call(1, succeeds)
        for (let fun = 0; fun < 260; fun++) table.meter('call', `busy-${fun}`).allDone(40, 5)
      }
    }
    for (let round = 0; round < 5; round++) {
      await amongBusyOnes(1, false)
      await amongBusyOnes(29, true)
      expect(isWell()).toBe(true)
    }
    await amongBusyOnes(30, false)
    await amongBusyOnes(25, true)
    expect(watch.list()).toMatchObject([{ calls_since: 25 }])
    expect(isWell()).toBe(true)
  })

  it('fails soon after it began to, also if it failed once a while ago', async () => {
    const { call, isWell } = setUp()
    await call(1, false)
    await call(200, true)
    expect(isWell()).toBe(true)
    await call(10, false)
    expect(isWell()).toBe(false)
  })

  it('is well soon after it works again, and its last error is still known', async () => {
    const { call, calls, env, isWell, watch } = setUp()
    await call(130, false)
    await call(12, true)
    expect(isWell()).toBe(true)
    await env.advance(600_000)
    expect(watch.list()).toEqual([])
    expect(calls.lastFailures()).toMatchObject([{ name: 'pay', last: { error: 'Error: no 129' } }])
  })

  it.each([
    [0.25, 'is not reported for each unlucky run'],
    [0.48, 'stays reported'],
  ])('in a share of %d of its calls %s', async (share) => {
    const { call, env, isWell } = setUp()
    let changes = 0
    let wasWell = true
    for (let second = 0; second < 1_800; second++) {
      await call(1, env.random.next() >= share)
      if (isWell() !== wasWell) changes++
      wasWell = isWell()
    }
    expect(changes).toBeLessThan(15)
  })

  it.each([
    [30, false],
    [5, true],
  ])('after %i good calls, is well once only a third fails: %s', async (good, expected) => {
    const { call, isWell } = setUp()
    await call(good, true)
    await call(3, false)
    expect(isWell()).toBe(false)
    for (let round = 0; round < 10; round++) {
      await call(2, true)
      await call(1, false)
      isWell()
    }
    expect(isWell()).toBe(expected)
  })

  it('is not hidden by the successes of another caller just before', async () => {
    const { call, env, isWell, watch } = setUp()
    await call(4, true, 'batch')
    await call(3, false)
    expect(watch.list()).toMatchObject([{ calls: 3, failed: 3, callers: 1, calls_since: 0 }])
    await env.advance(25_000)
    expect(isWell()).toBe(false)
  })

  it('is well where it works for all but one caller', async () => {
    const { call, isWell } = setUp()
    for (let round = 0; round < 10; round++) {
      await call(4, false, 'broken')
      for (const caller of ['a', 'b', 'c']) await call(1, true, caller)
    }
    expect(isWell()).toBe(true)
  })
})
