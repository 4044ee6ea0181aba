import { describe, expect, it } from 'vitest'
import { createVirtualEnv, silentLog } from '../../../base/index.ts'
import { createStallWatch } from './event-loop-stalls.ts'
import { createSlowConsumerWatch } from './slow-consumers.ts'

describe('the stall watch', () => {
  /** A clock one can hold the timers up on, as a blocked event loop does. */
  function heldUp(cpuWaitMs?: () => number | undefined) {
    const env = createVirtualEnv({ seed: 1, startWall: 1_000 })
    let late = 0
    const clock = {
      wall: () => env.clock.wall() + late / 1000,
      monotonic: () => env.clock.monotonic() + late,
    }
    function block(ms: number): void {
      late += ms
    }
    const warnings: string[] = []
    const log = { scope: () => ({ warn: (text: string) => warnings.push(text) }) } as never
    return { env, watch: createStallWatch({ ...env, clock, log }, cpuWaitMs), block, warnings }
  }

  it('logs repeated stalls once, but hides neither their number nor a much longer one', async () => {
    const { block, env, warnings, watch } = heldUp()
    for (const ms of [600, 900, 2_000, 700, 8_000, 600]) {
      block(ms)
      await env.advance(5_000)
    }
    expect([warnings.length, watch.stalls().length]).toEqual([2, 6])
    await env.advance(600_000)
    block(600)
    await env.advance(1_000)
    expect(warnings[2]).toContain('4 more')
  })

  it('knows nothing before its first tick, and then how late timers run', async () => {
    const { block, env, watch } = heldUp()
    expect(watch.delays()).toEqual({ p99_ms: null, max_ms: null })
    await env.advance(10_000)
    block(40)
    await env.advance(50_000)
    expect(watch.delays()).toEqual({ p99_ms: 0, max_ms: 40 })
    expect(watch.stalls()).toEqual([])
  })

  it('notes a stall once, when it is over', async () => {
    const { block, env, watch } = heldUp()
    await env.advance(1_000)
    block(3_000)
    await env.advance(5_000)
    expect(watch.stalls()).toEqual([{ at: 1_004.5, ms: 3_000 }])
  })

  it('notes how much of a stall the process waited for a processor', async () => {
    let waitedMs = 700
    const { block, env, watch } = heldUp(() => waitedMs)
    await env.advance(1_000)
    block(3_000)
    waitedMs += 2_000
    await env.advance(5_000)
    block(1_000)
    // More than the stall: the rest was before it.
    waitedMs += 1_200
    await env.advance(5_000)
    expect(watch.stalls()).toMatchObject([
      { ms: 3_000, cpu_wait_ms: 2_000 },
      { ms: 1_000, cpu_wait_ms: 1_000 },
    ])
  })

  it('notes a stall that began before its timer was due, where it knows how long the loop was idle', () => {
    let nowMs = 0
    let idleMs = 0
    let look = () => {}
    const clock = { wall: () => nowMs / 1000, monotonic: () => nowMs }
    const timers = {
      after: () => () => {},
      every(_: number, run: () => void) {
        look = run
        return () => {}
      },
    }
    const watch = createStallWatch({ clock, timers, log: silentLog }, undefined, () => idleMs)
    function tick(ms: number, ofThatIdle: number): void {
      nowMs += ms
      idleMs += ofThatIdle
      look()
    }
    for (let i = 0; i < 50; i++) tick(1_000, 900)
    tick(1_300, 280)
    expect(watch.stalls()).toMatchObject([{ ms: expect.closeTo(920, -1) }])
    // Many short turns: the timer comes in time.
    for (let i = 0; i < 5; i++) tick(1_020, 0)
    expect(watch.stalls()).toHaveLength(1)
  })

  it('takes no wake-up for late that came when it suited all callbacks', () => {
    let nowMs = 0
    let look = () => {}
    const clock = { wall: () => nowMs / 1000, monotonic: () => nowMs }
    const timers = {
      wakeUpLateMs: 0,
      after: () => () => {},
      every(_: number, run: () => void) {
        look = run
        return () => {}
      },
    }
    const watch = createStallWatch({ clock, timers, log: silentLog }, undefined, () => nowMs)
    for (const ms of [1_500, 1_000, 1_500, 500]) {
      nowMs += ms
      look()
    }
    expect(watch.stalls()).toEqual([])
    expect(watch.delays()).toEqual({ p99_ms: 0, max_ms: 0 })
    timers.wakeUpLateMs = 700
    nowMs += 1_700
    look()
    expect(watch.stalls()).toMatchObject([{ ms: 700 }])
  })

  it('remembers the last stalls only, and ends when it is stopped', async () => {
    const { block, env, watch } = heldUp()
    for (let i = 0; i < 100; i++) {
      block(600)
      await env.advance(250)
    }
    expect(watch.stalls()).toHaveLength(32)
    watch.stop()
    expect(env.pendingTimers).toBe(0)
  })
})

describe('the slow consumer watch', () => {
  it('lists a connection only when much has been waiting for it several looks in a row', async () => {
    const env = createVirtualEnv({ seed: 1, startWall: 1_000 })
    const outlet = { remote: 'x:1', bufferedBytes: 0 }
    const watch = createSlowConsumerWatch(
      env,
      () => [{ outlet, kind: 'client', topics: () => ['a', 'b', 'c', 'd'] }],
      {
        bufferBytesMax: 32_000_000,
      },
    )
    outlet.bufferedBytes = 10_000_000
    await env.advance(2_500)
    expect(watch.list()).toEqual([])
    await env.advance(1_000)
    const slow = {
      remote: 'x:1',
      kind: 'client',
      topics: ['a', 'b', 'c'],
      buffered_bytes: 10_000_000,
      since: 1_001,
    }
    expect(watch.list()).toEqual([slow])
    outlet.bufferedBytes = 0
    expect(watch.list()).toEqual([])
    await env.advance(1_000)
    outlet.bufferedBytes = 10_000_000
    await env.advance(1_000)
    expect(watch.list()).toEqual([])
    watch.stop()
    expect(env.pendingTimers).toBe(0)
  })
})
