import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../base/index.ts'
import { HangWatch } from './hanging-calls.ts'

function setUp() {
  const env = createVirtualEnv({ seed: 1 })
  const watch = new HangWatch(env.clock)
  const pay = { name: 'pay', ended: 100 }
  let open: { readonly startedMs: number; readonly endsMs: number }[] = []
  /** One call a second, which take so long in turn; and a look every five seconds. */
  async function call(seconds: number, ...lastMs: readonly number[]) {
    let found: ReturnType<typeof look> = []
    for (let second = 1; second <= seconds; second++) {
      const startedMs = env.clock.monotonic()
      open.push({ startedMs, endsMs: startedMs + (lastMs[second % lastMs.length] as number) })
      await env.advance(1_000)
      const now = env.clock.monotonic()
      const ended = open.filter(({ endsMs }) => endsMs <= now)
      open = open.filter(({ endsMs }) => endsMs > now)
      pay.ended += ended.length
      for (const one of ended)
        if (one.endsMs - one.startedMs >= 1_000) watch.took('pay', one.endsMs - one.startedMs)
      if (second % 5 === 0) found = look()
    }
    return found
  }
  const look = () =>
    watch.look(
      [pay],
      open.map(({ startedMs }) => ({ fn: pay, startedMs })),
      () => 20,
    )
  const abandon = () => {
    open = []
  }
  return { env, pay, call, look, abandon }
}

const NEVER = Number.POSITIVE_INFINITY

describe('a function whose calls stop ending', () => {
  it('hangs after ten seconds, long before its callers give up', async () => {
    const { call, env } = setUp()
    await call(20, 10)
    const since = env.clock.wall()
    expect(await call(10, NEVER)).toEqual([{ name: 'pay', calls: 10, since, usual_ms: 20 }])
  })

  it('hangs no more once later calls end, while those from before still time out', async () => {
    const { abandon, call, env, look } = setUp()
    await call(20, 10)
    await call(20, NEVER)
    const [over] = await call(15, 10)
    expect(over?.over_until).toBeGreaterThan(env.clock.wall())
    abandon()
    await call(300, 10)
    await call(5, 10)
    expect(look()).toEqual([])
  })

  it('hangs no more once calls end again, also if each takes seconds and some are always open', async () => {
    const { call } = setUp()
    await call(20, 3_000)
    await call(20, NEVER)
    expect(await call(15, 3_000)).toMatchObject([{ over_until: expect.any(Number) }])
  })

  it.each([
    [10, 2],
    [70, undefined],
  ])('counts a hang after %i good seconds as number %s of a series', async (seconds, times) => {
    const { abandon, call } = setUp()
    await call(20, 10)
    await call(10, NEVER)
    abandon()
    await call(seconds, 10)
    expect((await call(10, NEVER)).map(({ recurring }) => recurring?.times)).toEqual([times])
    // The second hang does not end.
    expect((await call(30, NEVER)).map(({ recurring }) => recurring)).toEqual([undefined])
  })

  it('does not hang if it always takes its time', async () => {
    const { call } = setUp()
    await call(60, 12_000)
    expect(await call(60, 12_000)).toEqual([])
  })

  it('does not hang if it is new, and nobody knows how long it takes', async () => {
    const { call, pay } = setUp()
    pay.ended = 0
    expect(await call(20, NEVER)).toEqual([])
  })

  it('does not hang while some of its calls end', async () => {
    const { call } = setUp()
    await call(20, 10)
    expect(await call(30, NEVER, NEVER, 10)).toEqual([])
  })
})
