import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { originOf, pathFrom, type Step, walk } from './walk.ts'

type Edge = Step & { readonly to: string }

/** Walks over a graph in which every stop that is named exists. */
function causesIn(graph: Record<string, Edge[]>, starts = Object.keys(graph)) {
  const causeOf = walk(starts, {
    stepsFrom: (stop: string) => graph[stop] ?? [],
    endsOf: ({ to }) => (to === 'unconfirmed' ? [] : [to]),
  })
  return Object.fromEntries(causeOf)
}

it('follows the step that has half of the harm, also to stops that were no starts', () => {
  const graph = {
    entry: [
      { to: 'cache', share: 0.49 },
      { to: 'orders', share: 0.5 },
    ],
    orders: [{ to: 'database', share: 1 }],
  }
  expect(causesIn(graph, ['entry'])).toEqual({ entry: 'orders', orders: 'database' })
})

it('adds up small steps only if they are of one division, and have one origin or are joint', () => {
  const entry = (one: Partial<Edge>, other = one) => [
    { to: 'b', share: 0.25, ...other },
    { to: 'a', share: 0.3, ...one },
  ]
  const shared = { a: [{ to: 'database', share: 1 }], b: [{ to: 'database', share: 1 }] }
  expect(causesIn({ entry: entry({}) }).entry).toBeUndefined()
  expect(causesIn({ entry: entry({}), ...shared }).entry).toBe('a')
  expect(causesIn({ entry: entry({ isJoint: true }) }).entry).toBe('a')
  expect(
    causesIn({ entry: entry({ of: 'time' }, { of: 'load' }), ...shared }).entry,
  ).toBeUndefined()
})

it('tries the next division if the end of a step shows no trouble', () => {
  const entry = [
    { to: 'unconfirmed', share: 1, of: 'children' },
    { to: 'node', share: 0.6, of: 'nodes' },
    { to: 'release', share: 1, of: 'releases' },
  ]
  expect(causesIn({ entry })).toEqual({ entry: 'node' })
})

it.each([
  ['its users', 'users'],
  ['the retries of its caller', 'callee'],
])('finds the origin of an overload that comes from %s, from any start', async (_, origin) => {
  const graph = {
    callee: [{ to: 'surge', share: 1, isUpward: true }],
    surge: [{ to: origin === 'users' ? 'users' : 'caller', share: 1 }],
    caller: [{ to: 'callee', share: 1 }],
  }
  const orders = fc.shuffledSubarray(Object.keys(graph), { minLength: 3 })
  await fc.assert(
    fc.property(orders, (starts) => {
      const causeOf = new Map(Object.entries(causesIn(graph, starts)))
      expect(starts.map((stop) => originOf(stop, causeOf))).toEqual([origin, origin, origin])
    }),
  )
})

it('ends every path, and stops only where each large step would lead back', async () => {
  const stop = fc.constantFrom(...'abcdef')
  const share = fc.constantFrom(0.2, 0.4, 0.5, 1)
  const edges = fc.array(fc.record({ to: stop, share, isUpward: fc.boolean() }), { maxLength: 3 })
  await fc.assert(
    fc.property(fc.dictionary(stop, edges), (graph) => {
      const causeOf = new Map(Object.entries(causesIn(graph)))
      for (const [from, steps] of Object.entries(graph)) {
        const [, next] = pathFrom(from, causeOf)
        const open = steps.filter((one) => one.share >= 0.5 && originOf(one.to, causeOf) !== from)
        if (next === undefined) expect(open).toEqual([])
        else expect(steps.map(({ to }) => to)).toContain(next)
      }
    }),
  )
})
