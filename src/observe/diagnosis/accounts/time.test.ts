import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { row, timed } from '../../../../test/support/judge-bench.ts'
import { Sheet } from './sheet.ts'
import { accountOfTime } from './time.ts'

interface Child {
  readonly count: number
  readonly ms: number
}

/** Returns the sheet of 100 calls, whose children all begin together or follow each other. */
function sheetOf(ownMs: number, children: readonly Child[], isParallel: boolean): Sheet {
  const times = children.map(({ count, ms }) => (isParallel ? ms : count * ms))
  const nestedMs = isParallel ? Math.max(...times) : times.reduce((sum, ms) => sum + ms)
  const cell = { ...timed(100, ownMs + nestedMs), own: timed(100, ownMs).total }
  const rows = children.map(({ count, ms }, at) =>
    row('dependency', `host-${at}`, timed(100 * count, ms), { caller: 'call:page' }),
  )
  return Sheet.of({ kind: 'call', name: 'page' }, [row('call', 'page', cell), ...rows], 60)
}

const ms = fc.integer({ min: 1, max: 200 })
const children = fc.array(fc.record({ count: fc.integer({ min: 1, max: 5 }), ms }), {
  minLength: 1,
  maxLength: 5,
})

describe('the account of time', () => {
  it('adds up to the time of one unit, before and now', async () => {
    const period = fc.tuple(ms, children, fc.boolean()).map((drawn) => sheetOf(...drawn))
    await fc.assert(
      fc.property(period, period, (before, now) => {
        const account = accountOfTime({ before, now }, undefined)
        for (const time of ['before', 'now'] as const) {
          const sum = account?.terms.reduce((all, term) => all + term.ms[time], 0)
          expect(sum).toBeCloseTo(account?.ms[time] ?? -1)
        }
      }),
    )
  })

  it('gives most of the added time to the one thing that has changed', async () => {
    const change = fc.constantFrom('count', 'duration', 'rest')
    await fc.assert(
      fc.property(ms, children, fc.boolean(), change, (own, [first, ...others], overlap, what) => {
        const { count, ms: each } = first as Child
        const isParallel = overlap && what !== 'count'
        const changed = {
          count: what === 'count' ? 10 * count : count,
          ms: what === 'duration' ? 20_000 : each,
        }
        const before = sheetOf(own, [{ count, ms: each }, ...others], isParallel)
        const now = sheetOf(what === 'rest' ? 20_000 : own, [changed, ...others], isParallel)
        const [largest] = accountOfTime({ before, now }, undefined)?.terms ?? []
        expect(largest?.share).toBeGreaterThan(0.9)
        expect(largest).toMatchObject(
          what === 'rest' ? { is: what } : { line: { name: 'host-0' }, grewBy: what },
        )
      }),
    )
  })

  it('does not shorten a slow child by the many others that run beside it', () => {
    const others = [1, 2, 3, 4].map(() => ({ count: 5, ms: 200 }))
    const sheet = (each: number) => sheetOf(1, [{ count: 1, ms: each }, ...others], true)
    const account = accountOfTime({ before: sheet(1), now: sheet(20_000) }, undefined)
    expect(account?.terms[0]).toMatchObject({ line: { name: 'host-0' }, share: expect.closeTo(1) })
  })

  it('counts a child that has not ended for the work that has given up on it', () => {
    const hanging = { count: 0, level: 500, oldest_ms: 60_000 }
    const now = Sheet.of(
      { kind: 'call', name: 'page' },
      [
        row('call', 'page', { ...timed(100, 8_000), own: timed(100, 1).total }),
        row('dependency', 'host-0', hanging, { caller: 'call:page', operation: 'open' }),
      ],
      10,
    )
    const books = { before: sheetOf(1, [{ count: 1, ms: 2 }], false), now }
    const [largest] = accountOfTime(books, undefined)?.terms ?? []
    expect(largest).toMatchObject({ line: { name: 'host-0' }, grewBy: 'unfinished' })
    expect(largest?.share).toBeGreaterThan(0.9)
  })

  it('does not charge the runs that end with the wait of one that does not', () => {
    const sheet = (stepMs: number, seconds: number) =>
      Sheet.of(
        { kind: 'run', name: 'fulfil' },
        [
          row('run', 'fulfil', timed(seconds, stepMs + 20)),
          row('step', 'fulfil/ship', timed(seconds, stepMs), { operation: 'handle' }),
          row(
            'run',
            'fulfil',
            { count: 0, level: 6 },
            { operation: 'open', reason: "signal 'ok'" },
          ),
        ],
        seconds,
      )
    const terms = accountOfTime({ before: sheet(15, 90), now: sheet(700, 60) }, undefined)?.terms
    expect(terms?.[0]).toMatchObject({ line: { name: 'fulfil/ship' }, share: expect.closeTo(1, 1) })
  })

  it('does not charge the calls that end with requests that stay open in the background', async () => {
    const sheet = (ownMs: number, dbMs: number, level: number) =>
      Sheet.of(
        { kind: 'call', name: 'page' },
        [
          row('call', 'page', { ...timed(100, ownMs + dbMs), own: timed(100, ownMs).total }),
          row('dependency', 'db', timed(100, dbMs), { caller: 'call:page' }),
          row(
            'dependency',
            'hook',
            { count: 0, level },
            { caller: 'call:page', operation: 'open' },
          ),
        ],
        10,
      )
    const open = fc.integer({ min: 0, max: 50 })
    await fc.assert(
      fc.property(open, open, fc.boolean(), (before, now, isOwn) => {
        const books = {
          before: sheet(5, 5, before),
          now: isOwn ? sheet(200, 5, now) : sheet(5, 200, now),
        }
        expect(accountOfTime(books, undefined)?.terms[0]).toMatchObject({
          ...(isOwn ? { is: 'rest' } : { line: { name: 'db' }, grewBy: 'duration' }),
          share: expect.closeTo(1),
        })
      }),
    )
  })

  it('gives a slow child its whole time although it used to overlap with others', () => {
    const caller = 'call:page'
    const sheet = (priceMs: number, level: number) =>
      Sheet.of(
        { kind: 'call', name: 'page' },
        [
          row('call', 'page', { ...timed(100, 1 + priceMs), own: timed(100, 1).total }),
          row('dependency', 'db', timed(1_000, 10), { caller }),
          row('dependency', 'price', timed(100, priceMs), { caller }),
          row('dependency', 'hook', { count: 0, level }, { caller, operation: 'open' }),
        ],
        10,
      )
    const { terms } = accountOfTime({ before: sheet(10, 0), now: sheet(500, 5) }, undefined) ?? {}
    expect(terms?.[0]).toMatchObject({ line: { name: 'price' } })
    expect(terms?.[0]?.share).toBeGreaterThan(0.8)
  })

  it('finds a longer wait after steps that run side by side', () => {
    const sheet = (waitMs: number) =>
      Sheet.of(
        { kind: 'run', name: 'fulfil' },
        [
          row('run', 'fulfil', timed(10, 1_000 + waitMs)),
          row('step', 'fulfil/ship-*', timed(100, 1_000), { operation: 'handle' }),
          row(
            'run',
            'fulfil',
            { count: 0, level: waitMs / 1000 },
            { operation: 'open', reason: "signal 'ok'" },
          ),
        ],
        10,
      )
    const terms = accountOfTime({ before: sheet(500), now: sheet(8_000) }, undefined)?.terms
    expect(terms?.[0]).toMatchObject({ is: 'wait', share: expect.closeTo(1) })
  })

  it('recognises children that no longer overlap', () => {
    const same = [1, 2, 3].map(() => ({ count: 2, ms: 50 }))
    const books = { before: sheetOf(5, same, true), now: sheetOf(5, same, false) }
    expect(accountOfTime(books, undefined)?.terms[0]).toMatchObject({ is: 'sequence' })
  })
})
