import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../env/virtual-env.ts'
import { LongPolls } from './long-polls.ts'

/** Sets up long polls that receive no updates and return when their wait time is over. */
function setUp() {
  const env = createVirtualEnv({ seed: 1 })
  const open = new Set<readonly number[]>()
  const polls = new LongPolls<number>(env, async (items, waitMs) => {
    open.add(items)
    await new Promise<void>((resolve) => env.timers.after(waitMs, resolve))
    open.delete(items)
  })
  return { asked: () => [...open].flat().sort((a, b) => a - b), env, open, polls }
}

describe('long polls', () => {
  it('cover items added one by one with few requests, and merge those requests later', async () => {
    const { asked, env, open, polls } = setUp()
    const items = Array.from({ length: 100 }, (_, item) => item)
    for (const item of items) {
      polls.add(item)
      await env.advance(1)
    }
    await env.advance(100)
    expect([asked(), open.size]).toEqual([items, 17])
    polls.delete(0)
    await env.advance(21_000)
    expect(asked()).toEqual(items.slice(1))
    expect(open.size).toBeLessThan(3)
  })

  it('back off after a failure, and stop polling for items deleted in the meantime', async () => {
    const env = createVirtualEnv({ seed: 1 })
    let requests = 0
    const polls = new LongPolls<number>(env, () => Promise.reject(new Error(`${++requests}`)))
    polls.add(1)
    await env.advance(100)
    expect(requests).toBe(1)
    await env.advance(150)
    expect(requests).toBe(2)
    polls.delete(1)
    await env.advance(60_000)
    expect(requests).toBe(2)
  })
})
