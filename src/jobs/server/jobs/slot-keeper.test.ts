import { describe, expect, it, vi } from 'vitest'
import { createQueue } from '../../../../test/support/queues.ts'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { QUEUES_PRESETS } from '../front/config.ts'
import { SlotKeeper } from './slot-keeper.ts'

/** Each round takes 10 ms, and begins this many runs. */
function setUp(begun: number, isMerging = () => false) {
  const env = createVirtualEnv({ seed: 1 })
  const queue = createQueue({ env, name: 'workflow.a', config: QUEUES_PRESETS.standard.queue })
  const follow = vi.spyOn(queue.jobs.slots, 'follow')
  const rounds: number[] = []
  vi.spyOn(queue.jobs.slots, 'advance').mockImplementation(() => {
    rounds.push(env.clock.monotonic())
    return new Promise((resolve) => env.timers.after(10, () => resolve({ begun, superseded: [] })))
  })
  new SlotKeeper(env, queue, { isMerging }, { watch() {}, close() {} })
  return { change: () => follow.mock.lastCall?.[0](), env, rounds }
}

describe('the keeper of slots', () => {
  it.each([
    ['rests after an empty round, and misses no change', 0, [0, 50]],
    ['goes on at once after a round that began a run', 1, [0, 10, 20]],
  ])('%s', async (_, begun, expected) => {
    const { change, env, rounds } = setUp(begun)
    for (const ms of [7, 7, 5_000]) {
      change()
      await env.advance(ms)
    }
    expect(rounds).toEqual(expected)
  })

  it('begins no run during a merge, and catches up by itself', async () => {
    let isMerging = true
    const { change, env, rounds } = setUp(1, () => isMerging)
    change()
    await env.advance(5_000)
    expect(rounds).toEqual([])
    isMerging = false
    await env.advance(5_000)
    expect(rounds).toHaveLength(1)
  })
})
