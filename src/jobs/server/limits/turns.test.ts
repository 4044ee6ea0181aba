import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { sampled } from '../../../../test/support/sampled.ts'
import { endOfLane, inTurns, WAITERS_READ } from './turns.ts'

it('two pages at a time give the order of a round robin over the whole line', async () => {
  const sizes = fc.array(fc.oneof(fc.nat(3), fc.integer({ min: 95, max: 130 })), { maxLength: 5 })
  await fc.assert(
    fc.property(sizes, fc.integer({ min: 1, max: 150 }), (lanes, free) => {
      const model = Array.from({ length: 130 }, (_, turn) =>
        lanes.flatMap((size, lane) => (turn < size ? `0000000${lane}-${100 + turn}` : [])),
      ).flat()
      const line = new Map(
        model.toSorted().map((ticket) => [ticket, { ticket, queue: '', run: '' }]),
      )
      for (let cursor = ''; line.size > 0;) {
        const pages = ['', cursor].map((after) => ({
          after,
          waiters: [...line.values()].filter(({ ticket }) => ticket > after).slice(0, WAITERS_READ),
        }))
        const known = new Set(pages.flatMap(({ waiters }) => waiters.map(({ ticket }) => ticket)))
        const served = [...inTurns(known, pages, cursor).take(free)]
        expect(served).toEqual(model.splice(0, Math.max(1, served.length)))
        for (const ticket of served) line.delete(ticket)
        cursor = endOfLane(served.at(-1) as string)
      }
    }),
    { numRuns: sampled(40) },
  )
})
