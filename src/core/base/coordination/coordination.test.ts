import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../env/virtual-env.ts'
import { unlessAborted } from '../time/retry.ts'
import { createCoordination } from './coordination.ts'

class NoMajority extends Error {
  readonly code = 'no_majority'
}

/** The errors that clients see, in order, while a node restarts. */
const RESTART = [
  [
    'execution_failed',
    'RPC execution failed: Error: the node stopped while the function was running',
  ],
  ['connection_lost', 'connection lost before the answer'],
  ['not_connected', 'no connection'],
  ['overloaded', 'the node is stopping'],
  ['execution_failed', 'RPC execution failed: fabric_route_not_found (kv_watch)'],
  ['command_not_found', 'no node registers it yet'],
  ['no_majority', 'no majority of the 3 members has a leader'],
].map(([code, message]) => Object.assign(new Error(message), { code, missing: ['ws://b:1'] }))

/**
 * Starts an application against one lock, which another holder has until `freeAtMs`. Before
 * `backAtMs` the Raft members have no majority. With `isSilent`, requests for the lock are never
 * answered.
 */
function startProgram({
  backAtMs = 0,
  failures = [] as Error[],
  freeAtMs = 0,
  isSilent = false,
  isReleaseSilent = false,
  stopsAtMs = Number.POSITIVE_INFINITY,
}) {
  const env = createVirtualEnv({ seed: 1 })
  const released: number[] = []
  const written: unknown[] = []
  let answers = 0
  /** Lets the first request succeed, then throws the errors of a restarting node. */
  const failOnce = () => {
    if (answers++ > 0 && failures.length > 0) throw failures.shift()
  }
  const coordination = createCoordination(env, {
    leases: () => ({
      async acquire(_holder, { waitMs }) {
        if (isSilent) return new Promise(() => {})
        failOnce()
        if (env.clock.monotonic() < backAtMs) {
          await new Promise<void>((resolve) => void env.timers.after(1_000, resolve))
          throw new NoMajority('no majority')
        }
        const leftMs = freeAtMs - env.clock.monotonic()
        if (leftMs > 0)
          await new Promise<void>(
            (resolve) => void env.timers.after(Math.min(leftMs, waitMs), resolve),
          )
        return env.clock.monotonic() >= freeAtMs ? 7 : 0
      },
      async renew() {
        if (env.clock.monotonic() < stopsAtMs) return true
        throw Object.assign(new Error('stopped'), { code: 'node_stopped' })
      },
      async release() {
        released.push(env.clock.monotonic())
        if (isSilent || isReleaseSilent) await new Promise(() => {})
      },
    }),
    get: async () => undefined,
    list: async () => ({
      values: [{ key: 'shop/limit', value: 100, revision: 4 }],
      revision: 9,
      next: null,
    }),
    writeAll: async () => undefined,
    write: async (_key, value) => written.push(value),
    async changes(_prefix, after) {
      failOnce()
      return {
        changes: [{ key: 'shop/limit', value: after, revision: after + 1 }],
        revision: after + 1,
      }
    },
  })
  return { coordination, env, released, written }
}

describe('an application that uses coordination', () => {
  it('becomes the leader once the members regain a majority, however long that takes', async () => {
    const { coordination, env } = startProgram({ backAtMs: 3_600_000 })
    const began: number[] = []
    const leader = coordination.lead('reports', () => void began.push(env.clock.monotonic()))
    await env.advance(3_602_000)
    await leader.ended
    expect(began).toHaveLength(1)
  })

  it('stops waiting for a lock after its timeout, and gives up its place in the wait queue', async () => {
    const { coordination, env, released } = startProgram({ freeAtMs: 60_000 })
    const waiting = expect(coordination.lock('nightly', { timeoutMs: 1_000 })).rejects.toThrow(
      'not free within 1000 ms',
    )
    await env.advance(1_000)
    await waiting
    expect(released).toEqual([1_000])
  })

  it('retries a lock while the members have no majority, until its timeout', async () => {
    const { coordination, env } = startProgram({ backAtMs: 5_000 })
    const lock = coordination.lock('nightly', { timeoutMs: 10_000 })
    await env.advance(9_000)
    expect(await lock).toMatchObject({ token: 7 })
  })

  it('times out when a lock request gets no answer', async () => {
    const { coordination, env } = startProgram({ isSilent: true })
    const waiting = expect(coordination.lock('nightly', { timeoutMs: 1_000 })).rejects.toThrow(
      'the request for lock nightly',
    )
    await env.advance(4_000)
    await waiting
  })

  it.each([
    ['leads', { isReleaseSilent: true }],
    ['waits for the lead', { isSilent: true }],
  ])('stops within 3 s while it %s, even if the members do not answer', async (_, members) => {
    const { coordination, env, released } = startProgram(members)
    const leader = coordination.lead('reports', ({ signal }) =>
      unlessAborted(new Promise(() => {}), signal),
    )
    await env.advance(1_000)
    let isStopped = false
    void leader.stop().then(() => (isStopped = true))
    await env.advance(3_000)
    expect([isStopped, released, env.pendingTimers]).toEqual([true, [1_000], 0])
  })

  it('loses its lock at the next renewal after its node has stopped', async () => {
    const { coordination, env } = startProgram({ stopsAtMs: 1_000 })
    const { signal } = await coordination.lock('nightly')
    await env.advance(2_000)
    expect([signal.aborted, env.pendingTimers]).toEqual([true, 0])
  })

  it('acquires a free lock with a timeout of zero', async () => {
    const { coordination } = startProgram({})
    expect(await coordination.lock('nightly', { timeoutMs: 0 })).toMatchObject({ token: 7 })
  })

  it('can start a watch with the existing values, and misses no later change', async () => {
    const { coordination } = startProgram({})
    const seen: unknown[] = []
    for await (const { revision, value } of coordination.watch('shop/', { current: true }))
      if (seen.push([revision, value]) === 3) break
    expect(seen).toEqual([
      [4, 100],
      [10, 9],
      [11, 10],
    ])
  })

  it('sets a key to null instead of deleting it when the value is undefined', async () => {
    const { coordination, written } = startProgram({})
    await coordination.set('shop/limit', undefined)
    expect(written).toEqual([null])
  })

  it('continues a watch while a node restarts, and misses no change', async () => {
    const failures = [...RESTART]
    const { coordination, env } = startProgram({ failures })
    const seen: number[] = []
    const watching = (async () => {
      for await (const { revision } of coordination.watch('shop/'))
        if (seen.push(revision) === 3) break
    })()
    await env.advance(60_000)
    await watching
    expect(seen).toEqual([10, 11, 12])
    expect(failures).toEqual([])
  })

  it('keeps waiting for a lock while a node restarts', async () => {
    const failures = [...RESTART]
    const { coordination, env, released } = startProgram({ failures, freeAtMs: 120_000 })
    const lock = coordination.lock('nightly')
    await env.advance(130_000)
    expect(await lock).toMatchObject({ token: 7 })
    expect(failures).toEqual([])
    expect(released).toEqual([])
  })

  it('gets an error if a failure is permanent, or if the members have no majority from the start', async () => {
    const denied = Object.assign(new Error('not allowed'), { code: 'coordination_denied' })
    const { coordination } = startProgram({ failures: [denied] })
    const watch = coordination.watch('shop/')
    await watch.next()
    await expect(watch.next()).rejects.toBe(denied)
    const away = startProgram({ backAtMs: 60_000 })
    const waiting = expect(away.coordination.lock('nightly')).rejects.toThrow('no majority')
    await away.env.advance(1_000)
    await waiting
  })

  it('ends a watch at once when its signal aborts', async () => {
    const { coordination } = startProgram({})
    const { signal, abort } = abortable()
    const watch = coordination.watch('shop/', { signal })
    await watch.next()
    abort()
    expect(await watch.next()).toEqual({ done: true, value: undefined })
  })
})

function abortable() {
  const controller = new AbortController()
  return { signal: controller.signal, abort: () => controller.abort() }
}
