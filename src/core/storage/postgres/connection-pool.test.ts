import { EventEmitter } from 'node:events'
import * as fc from 'fast-check'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import type { PostgresConnection } from './connection.ts'
import { connectionBudget } from './connection-budget.ts'
import { ConnectionPool, PoolTimeoutError, type Urgency } from './connection-pool.ts'

const FULL = Object.assign(new Error('too many clients'), { severity: 'FATAL', code: '53300' })
const DOWN = new Error('connect ECONNREFUSED')

/** A pool on a server that admits `admitted` connections. */
function start(limit: number, admitted = Number.POSITIVE_INFINITY, { isSingle = false } = {}) {
  const open = new Set<PostgresConnection>()
  const reserved: PostgresConnection[] = []
  const world = { limit, admitted, isDown: false }
  function connection() {
    const made = { client: new EventEmitter(), end: async () => void open.delete(made) } as never
    open.add(made)
    return made as PostgresConnection
  }
  const pool = new ConnectionPool(connection(), {
    async open() {
      if (world.isDown) throw DOWN
      if (open.size >= world.admitted) throw FULL
      return connection()
    },
    limit: () => world.limit,
    isSingle,
    onReserved: (one) => reserved.push(one),
  })
  const cut = (one: PostgresConnection) => (one.client as unknown as EventEmitter).emit('end')
  return { pool, open, reserved, world, cut }
}

const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms)

describe('the pool of connections', () => {
  beforeEach(() => void vi.useFakeTimers())
  afterEach(() => void vi.useRealTimers())

  it('keeps to a single connection, and reserves another one when it expands', async () => {
    const { open, pool, reserved } = start(4, 4, { isSingle: true })
    const first = await pool.acquire('work')
    const next = pool.acquire('work')
    await pass(1_000)
    pool.release(first)
    expect([await next, open.size, reserved]).toEqual([first, 1, []])
    pool.release(first)
    await pool.expand()
    expect([open.size, reserved.length]).toEqual([2, 1])
    expect(await pool.acquire('work')).toBe(first)
  })

  it('works on its single connection until a full server lets it expand', async () => {
    const { pool, reserved, world } = start(4, 1, { isSingle: true })
    await pool.expand()
    for (const urgency of ['heartbeat', 'work'] as const) pool.release(await pool.acquire(urgency))
    world.admitted = 2
    await pass(1_000)
    expect(reserved).toHaveLength(1)
  })

  it('serves every caller within its limit, and keeps work off the reserved connection', async () => {
    const step = fc.oneof(
      fc.record({ ask: fc.constantFrom<Urgency>('heartbeat', 'lease', 'work', 'work') }),
      fc.record({ release: fc.nat(), isBroken: fc.boolean() }),
      fc.record({ cut: fc.nat() }),
      fc.record({ ms: fc.integer({ min: 0, max: 60 }) }),
    )
    const size = fc.integer({ min: 2, max: 6 })
    await fc.assert(
      fc.property(
        size,
        size,
        fc.array(step, { maxLength: 60, size: 'max' }),
        async (limit, admitted, steps) => {
          const { cut, open, pool, reserved } = start(limit, admitted)
          const held: PostgresConnection[] = []
          const faults: unknown[] = []
          let waiting = 0
          for (const step of steps) {
            if ('ask' in step) {
              waiting++
              Promise.resolve(pool.acquire(step.ask)).then((one) => {
                if (held.includes(one)) faults.push('given twice')
                if (step.ask === 'work' && reserved.includes(one)) faults.push('reserved')
                held.push(one)
                waiting--
              }, faults.push.bind(faults))
            } else if ('release' in step && held.length > 0)
              pool.release(
                held.splice(step.release % held.length, 1)[0] as PostgresConnection,
                step.isBroken,
              )
            else if ('cut' in step && open.size > 0)
              cut([...open][step.cut % open.size] as PostgresConnection)
            await pass('ms' in step ? step.ms : 0)
            expect(open.size).toBeLessThanOrEqual(limit)
          }
          for (let round = 0; round < 200 && waiting + held.length > 0; round++) {
            for (const one of held.splice(0)) pool.release(one)
            await pass(50)
          }
          expect([waiting, faults]).toEqual([0, []])
          await pool.end()
          expect(open.size).toBe(0)
        },
      ),
    )
  })

  it('serves a heartbeat while all work is blocked, and fails work that waits in vain', async () => {
    const { pool } = start(3)
    await Promise.all([pool.acquire('work'), pool.acquire('work'), pass(50)])
    const third = Promise.resolve(pool.acquire('work')).catch((error: unknown) => error)
    expect(pool.acquire('heartbeat')).not.toBeInstanceOf(Promise)
    await pass(5_250)
    expect(await third).toBeInstanceOf(PoolTimeoutError)
  })

  it('lets a long line wait for as long as it moves', async () => {
    const { pool } = start(2)
    const line = Array.from({ length: 20 }, async () => {
      const one = await pool.acquire('work')
      setTimeout(() => pool.release(one), 1_000)
    })
    await Promise.all([...line, pass(21_000)])
    expect(pool.used).toBe(0)
  })

  it('closes connections that are idle or beyond a lowered limit, but keeps two', async () => {
    const { open, pool, world } = start(8)
    const held = Promise.all(Array.from({ length: 7 }, () => pool.acquire('work')))
    await pass(50)
    for (const one of await held) pool.release(one)
    world.limit = 5
    await pass(250)
    expect(open.size).toBe(5)
    await pass(10_000)
    expect(open.size).toBe(2)
  })

  it('grows under load, but not for the short statements of timers that fire together', async () => {
    const { open, pool } = start(8)
    async function burst(statementMs: number, pauseMs: number) {
      const statements = Array.from({ length: 4 }, async () => {
        const one = await pool.acquire('work')
        setTimeout(() => pool.release(one), statementMs)
      })
      await Promise.all([...statements, pass(pauseMs)])
    }
    for (let count = 0; count < 40; count++) await burst(2, 500)
    expect([open.size, Math.floor(pool.load)]).toEqual([2, 0])
    for (let count = 0; count < 1_200; count++) await burst(9, 10)
    expect([open.size, Math.floor(pool.load)]).toEqual([5, 3])
    for (let count = 0; count < 40; count++) await burst(2, 500)
    expect(open.size).toBe(2)
  })

  it('does not count a blocked event loop as waiting', async () => {
    const { pool } = start(2)
    const held = await pool.acquire('work')
    const next = pool.acquire('work')
    const clock = vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 10_000)
    await pass(250)
    pool.release(held)
    clock.mockRestore()
    expect(await next).toBe(held)
  })

  it('fails at once while the server is down, and reserves a connection again by itself', async () => {
    const { cut, pool, reserved, world } = start(3)
    world.isDown = true
    cut(reserved[0] as PostgresConnection)
    await expect(pool.acquire('work')).rejects.toBe(DOWN)
    await expect(pool.acquire('heartbeat')).rejects.toBe(DOWN)
    world.isDown = false
    await pass(500)
    expect(reserved).toHaveLength(2)
  })
})

it.each([
  { admitted: 97, isDirect: true, nodes: 1, each: 10 },
  { admitted: 97, isDirect: true, nodes: 20, each: 3 },
  { admitted: 20, isDirect: true, nodes: 3, each: 4 },
  { admitted: 15, isDirect: true, nodes: 3, each: 3 },
  { admitted: 97, isDirect: false, nodes: 3, each: 3 },
])('gives $nodes nodes $each of $admitted connections each', ({ each, nodes, ...server }) => {
  expect(connectionBudget(server, nodes)).toBe(each)
})
