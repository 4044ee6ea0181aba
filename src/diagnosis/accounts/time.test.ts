import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { row, timed } from '../../../test/support/judge-bench.ts'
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
  it('adds up to the time of one unit, before and now', () => {
    const period = fc.tuple(ms, children, fc.boolean()).map((drawn) => sheetOf(...drawn))
    fc.assert(
      fc.property(period, period, (before, now) => {
        const account = accountOfTime({ before, now }, undefined)
        for (const time of ['before', 'now'] as const) {
          const sum = account?.terms.reduce((all, term) => all + term.ms[time], 0)
          expect(sum).toBeCloseTo(account?.ms[time] ?? -1)
        }
      }),
    )
  })

  it('gives most of the added time to the one thing that has changed', () => {
    const change = fc.constantFrom('count', 'duration', 'rest')
    fc.assert(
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

  it('recognises children that no longer overlap', () => {
    const same = [1, 2, 3].map(() => ({ count: 2, ms: 50 }))
    const books = { before: sheetOf(5, same, true), now: sheetOf(5, same, false) }
    expect(accountOfTime(books, undefined)?.terms[0]).toMatchObject({ is: 'sequence' })
  })
})
